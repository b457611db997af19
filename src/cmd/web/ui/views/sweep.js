// An array or a batch file: its progress, its failures, a plot of its results, and its tasks.
import { call, url } from '../api.js';
import { h } from '../dom.js';
import { changesOf, number, time } from '../format.js';
import { subjectButtons } from '../job_actions.js';
import { stateBadge, stateCounts } from '../job_table.js';
import { reason } from '../reasons.js';
import { layOut, scatterPlot } from '../scatter.js';
import { READING_MS, taskTable } from '../sweep_table.js';
import { answer, command, taskLink, userLink, withJobLinks } from '../widgets.js';
import { t } from '../words.js';

/** @typedef {import('../sweep_table.js').Address} Address */

const COMMIT_DIGITS = 10;

/**
 * The points that were received last. divvy-web leaves them out while their version stays the same.
 * @type {{ label: string, version: string, layout: ReturnType<typeof layOut> } | undefined}
 */
let plotted;

/** @type {(label: string, query: URLSearchParams) => Promise<Sweep>} */
async function readSweep(label, query) {
  const version = plotted?.label === label ? plotted.version : null;
  const path = url('sweep/page', { ...Object.fromEntries(query), of: label, plotted: version });
  /** @type {Sweep} */
  const sweep = await call(path, undefined, READING_MS);
  if (sweep.plot?.points) plotted = { label, version: sweep.plot.version, layout: layOut(sweep.plot.points) };
  if (sweep.read != null) dispatchEvent(new Event('divvy-refresh'));
  return sweep;
}

/** @type {(sweep: Sweep, label: string, shown: string, me: Me) => Child} */
function actions(sweep, label, shown, me) {
  const { id, name, user } = sweep;
  if (sweep.ended === sweep.tasks || !(me.operator || me.uid === sweep.uid)) return null;
  const subject = {
    id,
    tasks: {},
    path: (/** @type {string} */ action) => url(`sweep/${action}`, { of: label }),
    label: shown,
    question: t('cancel.question', { job: shown, name, user }),
    cancel: t('sweep.cancel'),
    waits: sweep.startable > 0,
    held: sweep.held > 0,
    loss: t('cancel.array', { id: String(id) }),
    typed: true,
  };
  return subjectButtons(subject, me);
}

/** @param {number} value */
const hours = (value) => (value > 0 && value < 0.01 ? `< ${number(0.01, 2)}` : number(value, value < 10 ? 2 : 1));

/** @param {Sweep['commits']} commits */
function commitAnswer(commits) {
  const [first] = commits;
  if (!first) return null;
  /** @param {typeof first} one */
  const name = ({ commit }) => h('span.commit', { title: commit }, commit.slice(0, COMMIT_DIGITS));
  if (commits.length === 1) return answer(t('column.commit'), name(first), changesOf(first));
  const lines = commits.map((one) =>
    h('dd', name(one), ' ', t('commit.tasks', { n: one.tasks, changes: changesOf(one) })),
  );
  return h('div.commits', h('dt.warn', t('commit.several')), lines);
}

/** @type {(sweep: Sweep, query: URLSearchParams, address: Address) => Child} */
function progress(sweep, query, address) {
  const counts = stateCounts(sweep);
  const links = counts.map(({ state, text, tone }) => {
    const chosen = query.get('state') === state;
    const attributes = { href: address({ state: chosen ? null : state }), 'aria-current': chosen, 'data-key': state };
    return h('a', attributes, h(`i.${tone}`), text);
  });
  const parts = counts.map(({ n, tone }) => h(`i.${tone}`, { style: `flex-grow:${n}` }));
  return [h('div.progress', parts), h('div.tabs.counts', links)];
}

/** @param {Sweep} sweep */
function failures({ causes, can_rerun: rerun, held_by_limit: held, id }) {
  const items = causes.map((cause) => {
    const more = cause.tasks - cause.labels.length;
    return h(
      'li',
      h('b', t('sweep.cause', { n: cause.tasks, reason: reason(cause) })),
      cause.error && h('samp', { translate: 'no' }, cause.error, cause.varies && h('small', ` ${t('sweep.varies')}`)),
      h('div.labels', cause.labels.map(taskLink), more > 0 && t('sweep.more', { n: more })),
    );
  });
  return [
    causes.length > 0 && [h('h2', t('sweep.failures')), h('ul.causes', items)],
    held > 0 && h('p.warn', t('sweep.limit', { n: held })),
    rerun && h('p.muted', t('sweep.again'), ' ', command(`divvy submit --again ${id} --sweep --failed`)),
  ].filter(Boolean);
}

/** @param {Sweep} sweep */
const paused = ({ words, id }) =>
  words.paused > 0 && h('p.muted', t('sweep.resume'), ' ', command(`divvy resume ${id} --sweep`));

/** @param {Sweep} sweep */
const waiting = ({ waiting: task }) =>
  task && reason(task) && [h('h2', t('sweep.why')), h('ul.reasons', h('li', withJobLinks(reason(task))))];

/** @type {(sweep: Sweep, address: Address) => Child} */
function plot({ plot: data, of_batch: batch }, address) {
  if (!data || !plotted?.layout.dots.length) return null;
  const axis = data.x ?? t(batch ? 'column.job' : 'column.task');
  const choices = data.choices.map((x) => h('a', { href: address({ x }), 'aria-current': x === data.x }, x));
  return h(
    'section',
    h(
      'div.heading',
      h('h2', t('plot.title'), choices.length < 2 && ` ${axis}`),
      choices.length > 1 && h('div.tabs', choices),
    ),
    scatterPlot(plotted.layout, data.x ?? t(batch ? 'column.job' : 'column.task')),
    data.missing > 0 && h('p.warn', t('plot.missing', { n: data.missing })),
  );
}

/**
 * The route's ID is a label such as 41 or 41_[3-9].
 * @type {View}
 */
export async function sweepView({ id: label, query }, me) {
  const sweep = await readSweep(label, query);
  const isPart = label.includes('_');
  const shown = `#${isPart ? label : sweep.id}`;
  /** @type {Address} */
  const address = (changes) => url(`#/job/${label}`, { ...Object.fromEntries(query), page: null, ...changes });
  const start = time(sweep.waiting?.expected_start_wall_us);
  const notes = [...failures(sweep), paused(sweep), waiting(sweep)].filter(Boolean);
  const body = [
    h(
      'div.heading',
      h('h1', h('span.muted', shown), ' ', sweep.name),
      stateBadge(sweep),
      isPart && h('a.more', { href: `#/job/${sweep.id}` }, t('sweep.whole')),
      h('div.buttons', actions(sweep, label, shown, me)),
    ),
    h(
      'dl.answers',
      answer(t('sweep.ended'), t('sweep.ended.value', { n: sweep.ended, all: sweep.tasks })),
      start && answer(t('next.start'), start),
      answer(t('column.gpu_hours'), sweep.gpu_hours == null ? '…' : hours(sweep.gpu_hours)),
      commitAnswer(sweep.commits),
      sweep.uid !== me.uid && answer(t('column.user'), userLink(sweep.user)),
    ),
    progress(sweep, query, address),
    h('div.findings', h('section', notes), plot(sweep, address)),
    taskTable(sweep, label, query, address),
    sweep.expired && h('p.muted.note', t('sweep.expired')),
    !me.operator && sweep.uid !== me.uid && h('p.muted.note', t('sweep.private', { user: sweep.user })),
  ];
  return { title: `${shown} ${sweep.name}`, body };
}
