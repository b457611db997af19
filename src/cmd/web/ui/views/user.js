// One user: current and recent jobs, a month's usage, and fair-share.
import { ACTIVE, read, readInventory, readJobs, url } from '../api.js';
import { h } from '../dom.js';
import { number, percent, time } from '../format.js';
import { activeJobs, finishedJobs } from '../job_table.js';
import { answer, command } from '../widgets.js';
import { t } from '../words.js';
import { monthName, monthOr, monthRange, usageAnswers } from './usage.js';

/** @type {(tree: FairShares, user: string) => Child} */
function rankAnswers({ shares, ranked: all }, user) {
  return shares
    .filter((one) => one.user === user && one.rank)
    .map((one) => {
      const account = shares.find((other) => !other.user && other.account === one.account) ?? one;
      const detail = t('user.share', {
        account: one.account,
        used: percent(account.usage * 100),
        share: percent(account.share * 100),
      });
      return answer(t('user.rank'), t('user.rank.value', { n: one.rank, all }), detail);
    });
}

/** @type {View} */
export async function userView({ id, query }, me) {
  const month = monthOr(query.get('month'), me);
  const user = id || me.user;
  /** @type {[JobList, JobList, JobList, Usage, FairShares, Inventory]} */
  const [running, pending, history, usage, shares, inventory] = await Promise.all([
    readJobs({ user, state: ACTIVE, limit: 100 }),
    readJobs({ user, state: 'waiting', limit: 50 }),
    read(url('history', { user, order: 'newest', brief: 'true', sweeps: 'true', limit: 20 }), ['jobs']),
    read(url('usage', { user, ...monthRange(month) }), []),
    read('shares', ['jobs']),
    readInventory(),
  ]);
  const jobs = [...running.jobs, ...pending.jobs];
  const next = time(pending.jobs[0]?.expected_start_wall_us);
  const hint = user === me.user && [
    ' ',
    t('user.hint'),
    ' ',
    command('divvy submit --gpu-mem 10G -- python3 train.py'),
  ];
  const body = [
    h('div.heading', h('h1', user)),
    h(
      'dl.answers',
      answer(t('state.running'), number(running.total)),
      answer(t('state.waiting'), number(pending.total), next && t('free.next', { time: next })),
      usageAnswers(t('user.hours', { month: monthName(month) }), usage.total),
      rankAnswers(shares, user),
    ),
    h('h2', t('user.current')),
    jobs.length ? activeJobs(t('user.current'), jobs, inventory) : h('p.empty', t('jobs.empty'), hint),
    (running.next ?? pending.next) != null && h('a.more', { href: url('#/queue', { match: user }) }, t('user.all')),
    history.jobs.length > 0 && [h('h2', t('user.recent')), finishedJobs(t('user.recent'), history.jobs)],
  ];
  return { title: user, body };
}
