// The map: one row for each GPU, with slices at their true position.
import { h } from './dom.js';
import { duration, gpuName, model, size, taskLabel, time, utilization } from './format.js';
import { cellsOf, closure, fault, idleTime } from './gpu_cells.js';
import { healthCause } from './reasons.js';
import { has, join, t } from './words.js';

/** @type {Record<string, string>} */
const POOLS = { slurm: 'Slurm', kubernetes: 'Kubernetes', vgpu: 'vGPU' };

/** @param {Hold} hold */
function holderKind({ kind, lease_kind: lease, service }) {
  if (kind === 'job') return service ? t('kind.service') : '';
  if (kind === 'lease' && !lease) return ''; // a Slurm node withholds the holder
  return t(kind !== 'lease' ? 'kind.unmanaged' : has(`kind.${lease}`) ? `kind.${lease}` : 'kind.hand');
}

/** @type {(cell: Cell, hold: Hold) => { title: string, name: string, facts: string[] }} */
function describe(cell, hold) {
  const kind = holderKind(hold);
  const [first, second] = hold.service ? [hold.service, hold.user] : [hold.user, hold.name];
  const title = first || second || kind || t('legend.used');
  const load = utilization(cell.load, cell.joint);
  const use = cell.state === 'idle' ? t('idle.for', { time: duration(idleTime(hold)) }) : load;
  const activity = hold.paused ? t('state.paused') : use;
  const end = hold.limit_end_wall_us || hold.until_wall_us;
  const until = end ? t('until', { time: time(end) }) : '';
  const order = cell.state === 'idle' || hold.paused ? [activity, until] : [until, activity];
  const memory = cell.used ? t('map.memory', { size: size(cell.used) }) : '';
  return { title, name: (first && second) || '', facts: [kind === title ? '' : kind, ...order, cell.size, memory] };
}

/** @type {(gpu: Gpu, cell: Cell, me?: Me) => HTMLElement} */
function box(gpu, cell, me) {
  const { hold } = cell;
  const { title, name, facts } = hold ? describe(cell, hold) : { title: cell.title, name: '', facts: [cell.detail] };
  const label = join([join([title, name], ' '), ...facts, gpuName(gpu.gpu)]);
  const mine = me && hold?.user === me.user;
  const target = hold?.kind === 'job' ? `#/job/${hold.job}` : `#/gpus/${gpu.gpu}`;
  return h(
    `${me ? 'a' : 'div'}.cell.${cell.state}.${mine ? 'mine' : ''}`,
    {
      href: me && target,
      title: label,
      'data-key': target,
      style: `left:${cell.start * 100}%;width:calc(${cell.width * 100}% - 3px)`,
    },
    me && h('span.unseen', `${gpuName(gpu.gpu)} `),
    h('span.who', h('b', title), name && h('span.name', ` ${name}`)),
    ' ',
    h(
      'span.facts',
      facts.filter(Boolean).map((fact) => [h('span', fact), ' ']),
    ),
    cell.state !== 'idle' && cell.load != null && h('i.load', { style: `width:${cell.load}%` }),
  );
}

/**
 * They have left the GPU, so they have no cell.
 * @param {Gpu} gpu
 */
function pausedJobs({ paused: first, paused_count: count = 0 }) {
  if (!first) return '';
  const names = join([taskLabel(first, first.job), first.user, first.name], ' ') || t('map.a_job');
  return t('map.paused', { names, n: count - 1 || null });
}

/**
 * What the cells do not show.
 * @type {(gpu: Gpu, cells: Cell[]) => string}
 */
function remark(gpu, cells) {
  const explained = !cells[0].hold && cells[0].width === 1 && ['fault', 'closed'].includes(cells[0].state);
  if (explained && !gpu.slices?.length && !gpu.vgpu?.missing) return pausedJobs(gpu);
  const problem = fault(gpu);
  const others = (gpu.processes ?? []).filter(
    (one) => one.stranger && !cells.some((cell) => cell.state === 'unmanaged' && cell.hold?.pid === one.pid),
  );
  const names = others.slice(0, 3).map((one) => join([one.user, one.name, size(one.mem_bytes)], ' '));
  const warning = !['ok', 'unwatched'].includes(gpu.health_word ?? 'ok') && t(`health.${gpu.health_word}`);
  const health = problem ? cells[0].state !== 'fault' && problem.title : warning;
  return join(
    [
      health && join([health, healthCause(gpu)], t('colon')),
      !problem && ['off', 'queue'].includes(gpu.pool) && closure(gpu),
      gpu.vgpu?.missing && t('vgpu.missing', { n: gpu.vgpu.missing }),
      pausedJobs(gpu),
      gpu.mig_stuck && gpu.in_the_way && t('map.mig_blocked', { text: gpu.in_the_way }),
      others.length && t('map.unmanaged', { names: join(names, t('list')), n: others.length - names.length || null }),
    ],
    t('semicolon'),
  );
}

/**
 * Without `me`, as on the board, nothing is a link.
 * @type {(inventory: Pick<Inventory, 'cards'>, me?: Me) => HTMLElement}
 */
export function gpuMap(inventory, me) {
  const rows = inventory.cards.map((gpu) => {
    const cells = cellsOf(gpu);
    const note = remark(gpu, cells);
    const name = gpuName(gpu.gpu);
    return h(
      'li.gpu',
      h(
        'div.label',
        me ? h('a', { href: `#/gpus/${gpu.gpu}` }, name) : h('b', name),
        h('small', model(gpu)),
        h('small', POOLS[gpu.pool] ?? (gpu.mode === 'shared' && t('mode.shared'))),
      ),
      h(
        'div.track',
        cells.map((cell) => box(gpu, cell, me)),
      ),
      note && h(`small.remark.${fault(gpu) ? 'bad' : ''}`, note),
    );
  });
  return h('ul.map', rows);
}

export const legend = () =>
  h(
    'ul.legend',
    ['used', 'load', 'mine', 'idle', 'free', 'unmanaged', 'fault'].map((state) =>
      h('li', h(`i.swatch.${{ mine: 'used.mine', load: 'line' }[state] ?? state}`), t(`legend.${state}`)),
    ),
  );
