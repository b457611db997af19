// Everybody's running jobs, then the waiting ones a page at a time. A search also finds jobs that have ended.
import { ACTIVE, read, readInventory, readJobs, url } from '../api.js';
import { h } from '../dom.js';
import { activeJobs, finishedJobs } from '../job_table.js';
import { searchForm } from '../widgets.js';
import { t } from '../words.js';

const PAGE_ROWS = 100;
const RUNNING_ROWS = 1000;
const FINISHED_ROWS = 50;
/** The history is long, so a search of it is not repeated with every change of a job. */
const SEARCH_SECONDS = 10;

/**
 * A label such as #41 or 41_7 names one job, which it opens.
 * @param {string} match
 */
const searchAddress = (match) =>
  /^(#\d+|#?\d+_(\d+|\[[\d,:-]+(%\d+)?]))$/.test(match) ? `#/job/${match.replace('#', '')}` : url('#/queue', { match });

/**
 * A page that no longer exists gives the first one.
 * @type {(match: Maybe<string>, after: Maybe<string>) => Promise<JobList & { after?: Maybe<string> }>}
 */
async function readWaiting(match, after) {
  const list = await readJobs({ match, after, state: 'waiting', limit: PAGE_ROWS });
  return after && !list.jobs.length ? readWaiting(match, null) : { ...list, after };
}

/** @type {(match: string) => Promise<JobList>} */
const readFinished = (match) =>
  read(
    url('history', { match, order: 'newest', brief: 'true', sweeps: 'true', limit: FINISHED_ROWS }),
    [],
    SEARCH_SECONDS,
  );

/** @type {View} */
export async function queueView({ query }) {
  const match = query.get('match')?.replace(/^#(?=\d+$)/, '');
  const [running, waiting, finished, inventory] = await Promise.all([
    readJobs({ match, state: ACTIVE, limit: RUNNING_ROWS }),
    readWaiting(match, query.get('after')),
    match ? readFinished(match) : null,
    readInventory(),
  ]);
  const started = new Set(running.jobs.map((job) => job.sweep?.id));
  const jobs = [
    ...(waiting.after ? [] : running.jobs),
    ...waiting.jobs.filter((job) => !job.sweep || !started.has(job.sweep.id)),
  ];
  const title = t('nav.queue');
  const body = [
    h(
      'div.heading',
      h('h1', title),
      h('span.muted', t('jobs.count', { n: running.total + waiting.total })),
      searchForm(query.get('match'), t('search.hint'), t('search'), searchAddress),
    ),
    jobs.length ? activeJobs(title, jobs, inventory, true) : h('p.empty', t(match ? 'search.empty' : 'jobs.empty')),
    waiting.after && h('a.more', { href: url('#/queue', { match }) }, t('page.first')),
    waiting.next != null && h('a.more', { href: url('#/queue', { match, after: waiting.next }) }, t('page.next')),
    !!finished?.jobs.length && [
      h('h2', finished.next == null ? t('search.finished') : t('search.latest')),
      finishedJobs(t('search.finished'), finished.jobs, true),
    ],
  ];
  return { title, body };
}
