// What is free, who has the GPUs, and what starts next.
import { ACTIVE, readInventory, readJobs, readServices, readShares } from '../api.js';
import { h } from '../dom.js';
import { time } from '../format.js';
import { gpuMap, legend } from '../gpu_map.js';
import { activeJobs, waitingTasks } from '../job_table.js';
import {
  bookingList,
  fairShare,
  freeAnswer,
  maintenanceAnswer,
  nextStarts,
  queueAnswers,
  serviceList,
  troubleAnswers,
} from '../summary.js';
import { answer, command } from '../widgets.js';
import { join, t } from '../words.js';

/** @type {(running: JobList, pending: JobList) => Child} */
function ownAnswer(running, pending) {
  const next = pending.jobs.find((job) => job.expected_start_wall_us);
  const counts = [
    running.total > 0 && t('running.count', { n: running.total }),
    pending.total > 0 && t('pending.count', { n: pending.total }),
  ].filter(Boolean);
  if (next) {
    const link = h('a', { href: `#/job/${next.id}` }, time(next.expected_start_wall_us));
    return answer(t('own.next'), link, join(counts), 'own');
  }
  return counts.length > 0 && answer(t('own.jobs'), h('a', { href: '#/user' }, counts[0]), counts[1], 'own');
}

/** @param {Inventory} inventory */
function setupHint({ cards }) {
  if (!cards.length) return h('p.empty', t('map.none'), ' ', command('divvy doctor'));
  if (cards.some((gpu) => gpu.pool !== 'off')) return null;
  return h('p.empty', t('map.no_pool'), ' ', command(`sudo divvy pool gpu${cards[0].gpu} queue`));
}

/** @type {View} */
export async function overview(_, me) {
  const [inventory, shares, services, pending, ownRunning, ownPending] = await Promise.all([
    readInventory(),
    readShares(),
    readServices(),
    readJobs({ state: 'waiting', limit: 8 }),
    readJobs({ state: ACTIVE, user: me.user, limit: 4 }),
    readJobs({ state: 'waiting', user: me.user, limit: 4 }),
  ]);
  const more = pending.total - pending.jobs.reduce((sum, job) => sum + waitingTasks(job), 0);
  const own = [...ownRunning.jobs, ...ownPending.jobs];
  const title = t('nav.overview');
  const body = [
    h('h1.unseen', title),
    h(
      'dl.answers',
      freeAnswer(inventory),
      ownAnswer(ownRunning, ownPending),
      queueAnswers(pending, me),
      troubleAnswers(inventory),
      maintenanceAnswer(inventory),
    ),
    h(
      'div.columns',
      h(
        'section',
        h('h2', t('map.title')),
        setupHint(inventory),
        inventory.cards.length > 0 && [gpuMap(inventory, me), legend()],
        bookingList(inventory),
        own.length > 0 && [h('h2', t('own.jobs')), activeJobs(t('own.jobs'), own, inventory)],
        (ownRunning.next ?? ownPending.next) != null && h('a.more', { href: '#/user' }, t('user.all')),
      ),
      h(
        'section',
        h('h2', t('queue.title')),
        nextStarts(pending.jobs, me),
        more > 0 && h('a.more', { href: '#/queue' }, t('queue.more', { n: more })),
        fairShare(shares, 6),
        serviceList(services, 6, me),
      ),
    ),
  ];
  return { title, body };
}
