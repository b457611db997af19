// Types for the JSDoc comments in ui/: the parts of docs/openapi.yaml that the page reads.
// This file is not built into divvy-web. Brief responses and the board omit keys, hence `Maybe`.

type Maybe<T> = T | null | undefined;
type Child = Node | string | number | false | null | undefined | Child[];
type Values = Record<string, Maybe<string | number>>;
type Points = (number | null)[];

/** A page of the application. It is loaded and rendered again whenever its data changes. */
type View = (route: Route, me: Me) => Promise<{ title: string; body: Child }>;

interface Route {
  /** The last part of `#/job/41`. */
  id: string;
  query: URLSearchParams;
}

interface Me {
  user: string;
  uid: number;
  operator: boolean;
  host: string;
  now_wall_us: number;
  utc_offset_s: number;
}

interface GpuRequest {
  kind: 'nothing' | 'cards' | 'slices' | 'need';
  count?: number;
  profile?: Maybe<string>;
  mem_bytes?: number;
  compute_ppm?: number;
}

interface ArrayTask {
  array_id?: number;
  array_index?: number;
}

interface Hold extends ArrayTask {
  kind: 'none' | 'job' | 'lease' | 'foreign' | 'unknown';
  name?: Maybe<string>;
  user?: Maybe<string>;
  job?: number;
  lease?: number;
  lease_kind?: string;
  service?: Maybe<string>;
  pid?: Maybe<number>;
  until_wall_us?: Maybe<number>;
  limit_end_wall_us?: number;
  paused?: boolean;
  idle_since_wall_us?: Maybe<number>;
  idle_from_wall_us?: number;
  idle_end_wall_us?: Maybe<number>;
  load_percent?: Maybe<number>;
  load_joint?: boolean;
  mem_used_bytes?: Maybe<number>;
}

/** One sentence of divvy-web, by language. */
type Texts = Record<string, string>;

interface Reasoned {
  reason?: Maybe<string>;
  reason_texts?: Texts;
}

interface Job extends Reasoned {
  id: number;
  user?: string;
  uid: number;
  nodes?: string;
  account?: Maybe<string>;
  qos?: Maybe<string>;
  name?: string;
  state: string;
  state_word?: string;
  reason_code?: Maybe<string>;
  request: GpuRequest;
  card?: Maybe<string>;
  addresses?: Maybe<string>[];
  attempt?: number;
  retries?: number;
  retried?: number;
  resumable?: boolean;
  moves?: number;
  git?: Maybe<{ commit: string; modified?: Maybe<boolean> }>;
  limit_us?: Maybe<number>;
  limit_end_wall_us?: number;
  limit_texts?: Texts;
  notes?: { text: string }[];
  submit_wall_us?: Maybe<number>;
  start_wall_us?: Maybe<number>;
  end_wall_us?: Maybe<number>;
  expected_start_wall_us?: Maybe<number>;
  expected_place?: Maybe<string>;
  hold?: Maybe<'user' | 'operator'>;
  paused?: boolean;
  has_run?: boolean;
  /** The run time of all its runs, if it stands still; otherwise the moment from which it counts. */
  run_us?: number;
  run_since_wall_us?: number;
  runs_again?: boolean;
  array?: Maybe<{ id: number; index?: number; tasks?: number; indices?: Maybe<string> }>;
  exit?: Maybe<{ gpu_mem_peak_bytes?: Maybe<number>; gpu_load_percent?: Maybe<number>; cpu_us?: Maybe<number> }>;
  gpu_load_joint?: boolean;
  attached?: boolean;
  service?: Maybe<string>;
  outputs?: Maybe<string>[];
  error_output?: Maybe<string>;
  cwd?: Maybe<string>;
  arguments?: string;
  params?: Record<string, string>;
  argv?: Maybe<string[]>;
  batch_id?: Maybe<number>;
  rerun?: Maybe<{ id: number }>;
  /** In a list with `sweeps`: divvyd's figures, or those of the summary. */
  sweep?: Partial<SweepSummary> & { id: number; started?: number[] };
  /** Of a row of the history. */
  gpu_load_percent?: Maybe<number>;
  gpu_mem_peak_bytes?: Maybe<number>;
}

/** This and the next types are divvy-web's own (sweep/sweep_json.h). */
interface SweepSummary {
  id: number;
  name: string;
  tasks: number;
  state: string;
  state_word: string;
  /** The number of tasks for each state word. */
  words: Record<string, number>;
}

interface SweepTask extends Reasoned {
  label: string;
  rerun: Maybe<string>;
  name: string;
  params?: Maybe<Record<string, string>>;
  unused_params?: string[];
  state: string;
  state_word: string;
  runs: number;
  duration_us?: number;
  gpu_mem_peak_bytes: Maybe<number>;
  last_line: Maybe<string>;
  error?: Maybe<string>;
}

type SweepPoint = [label: string, value: string, result: number];

interface Sweep extends SweepSummary {
  user: string;
  uid: number;
  of_batch: boolean;
  expired: boolean;
  ended: number;
  held: number;
  held_by_limit: number;
  /** The waiting tasks that are not held. */
  startable: number;
  can_rerun: boolean;
  /** While a large sweep is being read: how many tasks the rest covers. It then has no `gpu_hours`. */
  read?: number;
  gpu_hours?: number;
  commits: { commit: string; modified?: Maybe<boolean>; tasks: number }[];
  causes: (Reasoned & { tasks: number; labels: string[]; error: Maybe<string>; varies: boolean })[];
  params: string[];
  waiting?: Reasoned & { expected_start_wall_us?: Maybe<number> };
  plot?: { choices: string[]; x: Maybe<string>; version: string; missing: number; points?: SweepPoint[] };
  rows: SweepTask[];
  matches: number;
  page: number;
  pages: number;
}

interface JobList {
  jobs: Job[];
  next?: Maybe<number>;
  total: number;
  blocked?: number;
}

interface Why extends Reasoned {
  summary: string;
  sooner: string[];
  position?: number;
  start_texts?: Texts;
  holders_texts?: Texts;
  ahead: Maybe<{
    first: (ArrayTask & { job: number; user: string; name: string; expected_start_wall_us: Maybe<number> })[];
  }>;
  holders: {
    array_id?: number;
    array_index?: number;
    where: string;
    job: Maybe<number>;
    lease?: number;
    user: Maybe<string>;
    name: string;
    until_wall_us: Maybe<number>;
  }[];
}

interface Finding {
  id: string;
  what: string;
  why: Maybe<string>;
  next: string[];
}

interface Diagnosis {
  log_error: Maybe<string>;
  log_shared: boolean;
  findings: Finding[];
  log_changed_later: boolean;
}

interface HealthFields {
  health_state?: string;
  health_cause?: Maybe<string>;
  cause_texts?: Texts;
  health_reason?: Maybe<string>;
  health_since?: Maybe<number>;
}

interface Slice extends HealthFields {
  address?: string;
  profile: string;
  start: number;
  units: number;
  full?: boolean;
  ci_start?: number;
  ci_slices?: number;
  hold?: Maybe<Hold>;
  load_percent?: Maybe<number>;
}

interface Share {
  mem_bytes: number;
  hold?: Maybe<Hold>;
  load_percent?: Maybe<number>;
  load_joint?: boolean;
}

interface Free {
  kind: 'gpu' | 'slice' | 'share';
  profile?: Maybe<string>;
  start?: Maybe<number>;
  units?: Maybe<number>;
  mem_bytes?: Maybe<number>;
  until_wall_us?: Maybe<number>;
}

interface GpuProcess {
  pid: number;
  name: string;
  mem_bytes?: Maybe<number>;
  graphics?: boolean;
  stranger?: boolean;
  user?: string;
}

interface Vgpu {
  id?: string;
  type: string;
  mem_bytes: Maybe<number>;
  active: boolean;
  vm?: Maybe<string>;
  vm_name: Maybe<string>;
  license: Maybe<string>;
  load_percent: Maybe<number>;
  user?: Maybe<string>;
}

interface Gpu extends HealthFields {
  gpu: number;
  uuid?: string;
  bus_id?: string;
  health: string;
  health_word?: string;
  faulty?: boolean;
  quarantine?: Maybe<string | boolean>;
  reserved?: Maybe<string | boolean>;
  /** Maintenance, by start. One that ends when it begins waits for the running jobs. */
  planned?: { from_wall_us: number; until_wall_us: number }[];
  pool: string;
  vgpu?: Maybe<{ missing: number; vgpus: Vgpu[] }>;
  mode: string;
  mig_now?: boolean;
  mig_stuck?: boolean;
  in_the_way?: Maybe<string>;
  /** The jobs that have left it in a pause, and the first of them. */
  paused_count?: number;
  paused?: Hold;
  board: { name: string; units?: Maybe<number> };
  hold?: Maybe<Hold>;
  slices?: Maybe<Slice[]>;
  shared?: Maybe<{ open: boolean; room_bytes: number; shares: Share[] }>;
  free?: Free[];
  draining_for?: Maybe<number>;
  /** The holder of a booking that is under way; only `true` on the board. */
  booked_for?: Maybe<string | boolean>;
  processes?: Maybe<GpuProcess[]>;
  load_percent?: Maybe<number>;
  mem_total_bytes?: Maybe<number>;
  mem_used_bytes?: Maybe<number>;
  temperature_c?: Maybe<number>;
  power_mw?: Maybe<number>;
  power_limit_mw?: Maybe<number>;
}

interface Booking {
  id: number;
  name: Maybe<string>;
  user: string;
  account: string;
  for_account: boolean;
  profile: Maybe<string>;
  from_wall_us: number;
  until_wall_us: number;
  weekly: Maybe<string>;
  skipped_wall_us?: number[];
  resumes_wall_us?: Maybe<number>;
  at_risk: boolean;
  suspended?: Maybe<string>;
  allocations: { gpu: number; state: string }[];
}

interface Inventory {
  cards: Gpu[];
  bookings?: Booking[];
  /** These two are divvy-web's own (inventory_figures.h). */
  free_now: { gpus: number[]; offer: Maybe<Free>; more: number; next_wall_us?: number };
  jobs: Record<number, { load_percent?: number; load_joint?: boolean; until_wall_us?: number }>;
  driver_version?: string;
  cuda_version?: Maybe<string>;
}

interface ClusterNode extends Inventory {
  node_state?: string;
  out_of_service?: boolean;
  stale?: boolean;
  taken_wall_us?: number;
  error?: { message: string };
}

/** One box in a GPU's row of the map. */
interface Cell {
  state: 'used' | 'idle' | 'unmanaged' | 'free' | 'fault' | 'closed';
  /** Fractions of the row. */
  start: number;
  width: number;
  /** The profile, the size of a share, or '' for the whole GPU. */
  size: string;
  hold?: Hold;
  load?: Maybe<number>;
  /** The load is that of all the user's MPS jobs. */
  joint?: boolean;
  /** GPU memory in use, in bytes. */
  used?: Maybe<number>;
  title?: string;
  detail?: string;
}

interface FairShare {
  account: string;
  user?: Maybe<string>;
  depth?: number;
  share: number;
  usage: number;
  rank?: Maybe<number>;
  running: number;
  waiting: number;
}

interface FairShares {
  shares: FairShare[];
  ranked: number;
}

interface LoadSeries {
  summary: Record<string, Maybe<{ mean: number; peak: number }>>;
  address: string;
  gpu: number;
  attempt: Maybe<number>;
  mem_total_bytes: Maybe<number>;
  load_percent: Points;
  mem_used_bytes: Points;
  power_mw?: Points;
  temperature_c?: Points;
}

interface Load {
  from_wall_us: number;
  step_us: number;
  series: LoadSeries[];
}

interface UsageLine {
  key: string;
  asked_card_hours: number;
  held_card_hours: number;
  idle_card_hours: Maybe<number>;
  outside_card_hours: number;
  unmeasured_card_hours: number;
  idle_percent: Maybe<number>;
  busy_percent: Maybe<number>;
  unmeasured_percent: number;
  jobs?: number;
  wait_median_us?: Maybe<number>;
}

interface Usage {
  lines: UsageLine[];
  total: UsageLine;
  days?: string[];
  chart?: { key: Maybe<string>; hours: Points; idle_hours: Points }[];
}

interface SummaryLine {
  completion: Maybe<{ mean_us: number }>;
}

interface UsageSummary {
  total: SummaryLine;
  users: Record<string, SummaryLine>;
  accounts: Record<string, SummaryLine>;
  idle_waiting_gpu_hours: Maybe<Record<string, number>>;
  idle_waiting_total_gpu_hours: Maybe<number>;
}

interface GpuEvent extends Reasoned {
  wall_us: number;
  address: string;
  kind: string;
  text: string;
  user: Maybe<string>;
}

interface Lease {
  id: number;
  state: string;
  holder: { kind: string; id: Maybe<string>; user: Maybe<string>; name: Maybe<string> };
  reason: Maybe<string>;
  until_wall_us: Maybe<number>;
  overdue?: boolean;
  parts: { address: string }[];
}

interface Maintenance {
  phase: string;
  gpus: number[];
  planned: { from_wall_us: number; until_wall_us: number; reason: Maybe<string>; gpus: number[] }[];
}

interface LogChunk {
  path: string;
  size: number;
  offset: number;
  next: number;
  text: string;
}

interface Board {
  host: string;
  version: string;
  time_wall_us: number;
  inventory: Inventory;
  pending: JobList;
  shares?: Maybe<{ shares: FairShare[] }>;
  services?: Maybe<{ services: Service[] }>;
}

interface Replica extends Reasoned {
  failures: number;
  job_waiting_for_ram: Maybe<number>;
  number: number;
  version: number;
  state: string;
  since_wall_us: Maybe<number>;
  job: Maybe<number>;
  placement: { gpu: number; kind: string; profile?: string; start?: number }[];
  open: number;
  load_us: Maybe<number>;
  retry_wall_us: Maybe<number>;
}

/** The board has only `name`, `state`, `state_word`, `wanted` and `ready`. */
interface Service extends Reasoned {
  state_word?: string;
  failing?: number;
  name: string;
  state: string;
  wanted: number;
  ready: number;
  user: string;
  request: GpuRequest;
  since_wall_us: Maybe<number>;
  version: number;
  update_stalled: boolean;
  next_wall_us: Maybe<number>;
  next_replicas: Maybe<number>;
  directory: string;
  endpoint: Maybe<{
    address: string;
    port: number;
    model: Maybe<string>;
    listening: boolean;
    open: number;
    held: number;
    reason: Maybe<string>;
    reason_texts?: Texts;
  }>;
  replicas: Replica[];
}
