// Tables of jobs.
import { h } from './dom.js';
import { duration, jobLabel, now, request, size, time, utilization } from './format.js';
import { allCells, idleTime } from './gpu_cells.js';
import { reason } from './reasons.js';
import { badge, table, userLink, withJobLinks } from './widgets.js';
import { join, t } from './words.js';

const FAILED = ['failed', 'timeout', 'oom', 'lost'];

/** @type {(word: string) => string} */
const toneOf = (word) =>
  FAILED.includes(word) ? 'fault' : ({ running: 'used', paused: 'idle', completed: 'free' }[word] ?? '');

/** @param {{ state: string, state_word?: string }} job */
export const stateBadge = ({ state, state_word: word = state }) => badge(t(`state.${word}`), toneOf(word));

/**
 * The states that a sweep's tasks are in, in the terminal's order: failures first.
 * @param {{ words?: Record<string, number> }} sweep
 */
export const stateCounts = ({ words = {} }) =>
  Object.entries(words)
    .reverse()
    .map(([state, n]) => {
      const word = t(`state.${state}`).toLowerCase();
      return { state, n, tone: toneOf(state), text: t('sweep.count', { n, state: word }) };
    });

/**
 * "1 failed, 199 completed"
 * @type {(sweep: { words?: Record<string, number> }) => Child}
 */
export const countsText = (sweep) =>
  stateCounts(sweep).map(({ text, tone }, i) => [i > 0 && t('comma'), h(tone === 'fault' ? 'b.bad' : 'span', text)]);

/**
 * The sweep that a row of a list stands for, if that has several tasks.
 * @param {Job} job
 */
export const sweepOfRow = ({ sweep }) => (sweep && (sweep.tasks ?? 0) > 1 ? sweep : null);

/**
 * The end of the time limit, or the earlier time from which the job can be stopped for a reservation.
 * @type {(job: Job, inventory: Maybe<Inventory>) => number | undefined}
 */
export function endOfJob({ id, limit_end_wall_us: limit, runs_again: again }, inventory) {
  const held = again ? undefined : inventory?.jobs[id]?.until_wall_us;
  return limit && held ? Math.min(limit, held) : limit || held;
}

/**
 * In all its runs.
 * @param {Job} job
 */
export const runTime = ({ run_us: ran = 0, run_since_wall_us: since }) => (since ? now() - since : ran);

/** @param {Job} job */
export const fullName = ({ name, params = {}, arguments: args }) =>
  [name, ...(args ? [args] : Object.entries(params).map(([key, value]) => `${key}=${value}`))].join(' ');

/** @param {Job} job a row of a list of waiting jobs */
export const waitingTasks = ({ sweep, array }) =>
  sweep?.words ? (sweep.words.waiting ?? 0) + (sweep.words.held ?? 0) : (array?.tasks ?? 1);

/** @param {Job} job */
export const rowAddress = (job) => `#/job/${sweepOfRow(job)?.id ?? jobLabel(job).slice(1)}`;

/** @param {Job} job */
function title(job) {
  const sweep = sweepOfRow(job);
  const [label, name] = sweep ? [`#${sweep.id}`, sweep.name ?? job.name] : [jobLabel(job), fullName(job)];
  const link = h('a', { href: rowAddress(job), 'data-key': label }, h('span.muted', label), ' ', name);
  return [link, sweep && [' ', h('small.tally', countsText(sweep))]];
}

/** @type {(job: Job, hasMore: boolean) => string} */
function placement({ addresses = [] }, hasMore) {
  return join([...addresses.slice(0, 4), !!addresses.length && (hasMore || addresses.length > 4) && '…'], t('list'));
}

/** @param {Cell[]} cells of one job or sweep */
function idleBadge(cells) {
  const idle = cells.filter((cell) => cell.state === 'idle');
  const hold = idle[0]?.hold;
  if (hold && idle.length < cells.length) return badge(t('idle.some', { n: idle.length, all: cells.length }), 'idle');
  return hold && badge(t('idle.for', { time: duration(idleTime(hold)) }), 'idle');
}

/** @type {(job: Job, inventory: Inventory) => Child} */
function load({ id }, { jobs }) {
  const mean = jobs[id]?.load_percent;
  return jobs[id] && (mean == null ? h('span.muted', t('unknown')) : utilization(mean, jobs[id].load_joint));
}

/**
 * Running and pending jobs. Of several rows for one sweep, the first is shown, without the figures of its task.
 * @type {(label: string, jobs: Job[], inventory: Inventory, withUser?: boolean) => HTMLElement}
 */
export function activeJobs(label, jobs, inventory, withUser = false) {
  const cells = allCells(inventory);
  const firsts = jobs.filter(({ sweep }, i) => !sweep || jobs.findIndex((other) => other.sweep?.id === sweep.id) === i);
  const rows = firsts.map((job) => {
    const started = job.sweep?.started ?? [job.id];
    const waits = job.state === 'pending' && !job.has_run;
    const pending = waits || (job.state === 'pending' && !job.sweep?.started?.length);
    const own = cells.filter((cell) => started.includes(cell.hold?.job ?? 0));
    const end = sweepOfRow(job) ? null : endOfJob(job, inventory);
    const isOffGpu = job.state === 'pending' || (job.paused && !job.addresses?.length);
    const at = time(pending ? job.expected_start_wall_us : end);
    return [
      title(job),
      ...(withUser ? [userLink(job.user)] : []),
      stateBadge({ ...job, state_word: (!waits && sweepOfRow(job)?.state_word) || job.state_word }),
      request(job),
      at && t(pending ? 'starts.by' : 'until', { time: at }),
      idleBadge(own) || (!sweepOfRow(job) && load(job, inventory)),
      h('span.muted', isOffGpu ? withJobLinks(reason(job)) : placement(job, started.length > 1)),
    ];
  });
  const columns = ['state.tight', 'request.wide.tight', 'time.tight', 'load.wide.tight', 'where.wide'];
  return table(label, ['job.title', ...(withUser ? ['user'] : []), ...columns], rows);
}

/**
 * Rows of the history. That of a sweep leaves out the figures, which are its last task's.
 * @type {(label: string, jobs: Job[], withUser?: boolean) => HTMLElement}
 */
export function finishedJobs(label, jobs, withUser = false) {
  const rows = jobs.map((job) => {
    const sweep = sweepOfRow(job);
    const details = [
      runTime(job) > 0 && duration(runTime(job)),
      utilization(job.gpu_load_percent, job.gpu_load_joint),
      size(job.gpu_mem_peak_bytes),
      h('span.muted', withJobLinks(reason(job))),
    ];
    return [
      title(job),
      ...(withUser ? [userLink(job.user)] : []),
      stateBadge(sweep?.state ? { state: sweep.state } : job),
      request(job),
      time(job.end_wall_us),
      ...details.map((detail) => !sweep && detail),
    ];
  });
  const figures = ['ran', 'mean_load', 'peak'].map((key) => `${key}.wide.number`);
  const columns = ['state.tight', 'request.wide.tight', 'ended.tight', ...figures, 'reason.wide'];
  return table(label, ['job.title', ...(withUser ? ['user'] : []), ...columns], rows);
}
