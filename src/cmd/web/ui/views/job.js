// One job: why it waits or what it uses, its details and its output.
import { read, readInventory } from '../api.js';
import { h } from '../dom.js';
import { changesOf, duration, gpusOf, jobLabel, now, request, size, taskLabel, time, utilization } from '../format.js';
import { allCells, idleTime } from '../gpu_cells.js';
import { actionButtons } from '../job_actions.js';
import { firstStream, followLog } from '../job_log.js';
import { endOfJob, fullName, runTime, stateBadge } from '../job_table.js';
import { loadChart } from '../load_charts.js';
import { reasons, worded } from '../reasons.js';
import { answer, chosen, command, facts, jobLink, table, tabs, userLink, withJobLinks } from '../widgets.js';
import { join, language, t } from '../words.js';

const UNFINISHED = ['pending', 'preparing', 'starting', 'running', 'ending'];
const STREAMS = ['stdout', 'stderr'];

/** @param {string[]} sentences */
const reasonList = (sentences) =>
  sentences.length > 0 &&
  h(
    'ul.reasons',
    sentences.map((text) => h('li', withJobLinks(text))),
  );

/** @param {Job} job */
async function pendingParts(job) {
  /** @type {Why} */
  const why = await read(`jobs/${job.id}/why`, ['jobs', 'gpus']);
  const start = job.expected_start_wall_us;
  const late = job.reason_code === 'deadline'; // its reason has the estimate, and when it will be cancelled
  const estimate = start && t('start.detail', { time: duration(start - now()), gpus: gpusOf(job.expected_place) });
  const first = (why.ahead?.first ?? []).map((one) => [
    jobLink(one.job, `${taskLabel(one, one.job)} ${one.name}`),
    userLink(one.user),
    time(one.expected_start_wall_us),
  ]);
  const holders = why.holders
    .slice(0, 32)
    .map((one) => [
      one.where,
      jobLink(one.job, join([taskLabel(one, one.job) || t(one.lease ? 'kind.hand' : 'kind.unmanaged'), one.name], ' ')),
      userLink(one.user),
      time(one.until_wall_us) || t('no_limit'),
    ]);
  return {
    answers: [
      !late && answer(t('column.expected'), time(start) || t('start.unknown'), estimate, start ? 'own' : ''),
      why.position && answer(t('job.position'), t('job.position.value', { n: why.position })),
      job.has_run && answer(t('column.ran'), duration(runTime(job))),
      answer(t('job.waited'), duration(now() - (job.submit_wall_us ?? now()) - runTime(job))),
    ],
    main: [
      h('h2', t('job.why')),
      reasonList(reasons({ ...why, reason: why.summary })),
      why.start_texts && h('p.muted', t('start.assumption', { start: worded(why.start_texts) })),
      why.sooner.length > 0 && [h('h2', t('job.sooner')), h('div.options', { lang: 'en' }, reasonList(why.sooner))],
      first.length > 0 && [h('h2', t('job.ahead')), table(t('job.ahead'), ['job.title', 'user', 'expected'], first)],
      holders.length > 0 && [
        h('h2', t('job.holders')),
        table(t('job.holders'), ['device.tight', 'holder.title', 'user', 'until.tight'], holders),
        why.holders_texts && h('p.muted.note', t('job.holders.note', { note: worded(why.holders_texts) })),
      ],
    ],
  };
}

/** @param {Cell[]} cells of the job */
function idleWarning(cells) {
  const idle = cells.filter((cell) => cell.state === 'idle');
  const hold = idle[0]?.hold;
  if (!hold) return null;
  const values = {
    n: idle.length,
    all: cells.length,
    time: duration(idleTime(hold)),
    end: time(hold.idle_end_wall_us),
  };
  return h('p.callout.idle', t(idle.length < cells.length ? 'job.idle.some' : 'job.idle', values));
}

/** @type {(job: Job, load: Load) => Child} */
function charts(job, load) {
  const current = load.series.filter((series) => series.attempt === job.attempt);
  if (!current.length) return !!job.addresses?.length && h('p.empty', t('chart.empty'));
  return current.map((series) => [
    h('h2', series.address),
    job.gpu_load_joint && h('p.muted', t('load.joint.note')),
    h(
      `div.charts.${current.length > 2 ? 'low' : ''}`,
      loadChart(load, series, 'load_percent', 100),
      loadChart(load, series, 'mem_used_bytes', series.mem_total_bytes),
    ),
  ]);
}

/** @param {Finding} finding */
const advice = ({ id, what, why, next }) => [
  language !== 'en' && id === 'says-memory' && h('p', t('job.out_of_memory')),
  h('div', { lang: 'en' }, reasonList([what, why ?? ''].filter(Boolean))),
  next.map((text) => h('p', command(text))),
];

/**
 * What `divvy why` adds for the owner and operators.
 * @type {(job: Job, diagnosis: Maybe<Diagnosis>) => Child}
 */
const causes = ({ notes = [] }, diagnosis) => [
  diagnosis?.log_error && [
    h(
      'p.callout.fault',
      t(diagnosis.log_shared ? 'job.log_error.shared' : 'job.log_error'),
      ' ',
      command(diagnosis.log_error),
    ),
    diagnosis.findings.map(advice),
  ],
  notes.length > 0 && h('h2', t('column.notes')),
  notes.map((note) => h('p.muted.note', { lang: 'en' }, note.text)),
];

/** @type {(job: Job, diagnosis: Maybe<Diagnosis>) => Promise<{ answers: Child, main: Child }>} */
async function startedParts(job, diagnosis) {
  const active = UNFINISHED.includes(job.state);
  const [load, inventory] = await Promise.all([
    read(`load?job=${job.id}`, [], active ? 4 : 60),
    active ? readInventory() : null,
  ]);
  const cells = inventory ? allCells(inventory).filter((cell) => cell.hold?.job === job.id) : [];
  const ran = (job.start_wall_us || job.has_run) && duration(runTime(job));
  const end = endOfJob(job, inventory);
  const { gpu_load_percent: mean, gpu_mem_peak_bytes: peak } = job.exit ?? {};
  const why = reasonList(reasons(job));
  return {
    answers: [
      ran && answer(t('column.ran'), ran),
      active && end && answer(t('job.ends'), time(end), t('job.left', { time: duration(end - now()) })),
      !active && answer(t('column.ended'), time(job.end_wall_us)),
      mean != null && answer(t('column.mean_load'), utilization(mean, job.gpu_load_joint)),
      peak != null && answer(t('column.peak'), size(peak)),
    ],
    main: [
      job.paused && !why && h('p.muted', t('job.resume'), ' ', command(`divvy resume ${jobLabel(job).slice(1)}`)),
      idleWarning(cells) || (why && [h('h2', t('column.reason')), why]),
      causes(job, diagnosis),
      ran && charts(job, load),
    ],
  };
}

/** @type {(job: Job, allowed: boolean, query: URLSearchParams, diagnosis: Maybe<Diagnosis>) => Promise<Child>} */
async function output(job, allowed, query, diagnosis) {
  if (!job.start_wall_us || job.state === 'pending') return null;
  const title = h('h2', t('log'));
  const [address] = location.hash.split('?');
  if (!allowed || !job.outputs?.[0])
    return [title, h('p.empty', t(allowed ? 'log.no_file' : 'log.private', { user: job.user }))];
  const tasks = new Set(job.outputs).size > 1 ? job.outputs.map((_, i) => String(i)) : [];
  const task = chosen(query, 'task', tasks) ?? '0';
  const errorsFirst = job.error_output && (await firstStream(job, task)) === 'stderr';
  const streams = errorsFirst ? [...STREAMS].reverse() : STREAMS;
  const stream = job.error_output ? chosen(query, 'stream', streams) : 'stdout';
  const { text, cut, path, error } = await followLog(job, stream, task);
  const empty = error ?? t('log.empty', { path });
  return [
    h(
      'div.heading',
      title,
      tabs(address, query, 'task', tasks),
      job.error_output && tabs(address, query, 'stream', streams),
    ),
    diagnosis?.log_changed_later && h('p.callout.idle', t('log.changed')),
    text
      ? h('pre.log', { tabindex: 0, role: 'region', 'aria-label': t('log'), 'data-key': stream + task }, text)
      : h('p.empty', empty),
    cut && h('p.muted', t('log.cut'), ' ', command(`divvy logs ${jobLabel(job).slice(1)}`)),
  ];
}

/** @param {string} word */
const shellQuote = (word) => (/^[\w@%+=:,./-]+$/.test(word) ? word : `'${word.replaceAll("'", "'\\''")}'`);

/** @param {Job} job */
const details = (job) =>
  facts([
    ['user', userLink(job.user)],
    ['account', job.account],
    ['qos', job.qos],
    ['service', job.service && h('a', { href: '#/services' }, job.service)],
    ['request', request(job)],
    ['device', join(job.addresses ?? [], t('list'))],
    ['limit', job.limit_us ? [duration(job.limit_us), worded(job.limit_texts)] : t('no_limit')],
    ['submitted', time(job.submit_wall_us)],
    ['started', job.state !== 'pending' && time(job.start_wall_us)],
    ['attempt', (job.attempt ?? 0) > 1 && job.attempt],
    ['retries', !!job.retries && t('job.retries', { n: job.retried ?? 0, all: job.retries })],
    ['moves', job.resumable && String(job.moves ?? 0)],
    ['command', job.argv && command(job.argv.map(shellQuote).join(' '))],
    ['directory', job.cwd && command(job.cwd)],
    ['commit', job.git && [command(job.git.commit), ' ', changesOf(job.git)]],
    ['output', job.outputs?.[0] && command(job.outputs[0])],
  ]);

/** @type {View} */
export async function jobView({ id, query }, me) {
  /** @type {Job} */
  const job = await read(`jobs/${/^\d+$/.test(id) ? id : 0}`, ['jobs']);
  const allowed = me.operator || me.uid === job.uid;
  /** @type {Maybe<Diagnosis>} */
  const diagnosis =
    allowed && !UNFINISHED.includes(job.state) ? await read(`../diagnosis?job=${job.id}`, ['jobs'], 10) : null;
  const [parts, log] = await Promise.all([
    job.state === 'pending' ? pendingParts(job) : startedParts(job, diagnosis),
    output(job, allowed, query, diagnosis),
  ]);
  const actions = allowed && UNFINISHED.includes(job.state) && actionButtons(job, me);
  const body = [
    h(
      'div.heading',
      h('h1', h('span.muted', jobLabel(job)), ' ', fullName(job)),
      stateBadge(job),
      h('div.buttons', actions),
    ),
    h('dl.answers', parts.answers),
    h('div.columns', h('section', parts.main, log), h('section', h('h2', t('job.details')), details(job))),
  ];
  return { title: `${jobLabel(job)} ${job.name}`, body };
}
