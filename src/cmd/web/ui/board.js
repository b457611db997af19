// The wall board: the overview of board.json, without links, filling the screen.
import { call } from './api.js';
import { byId, h, patch } from './dom.js';
import { clock, now, setNow } from './format.js';
import { gpuMap } from './gpu_map.js';
import { poll } from './poll.js';
import {
  fairShare,
  freeAnswer,
  maintenanceAnswer,
  nextStarts,
  queueAnswers,
  serviceList,
  troubleAnswers,
} from './summary.js';
import { answer } from './widgets.js';
import { t } from './words.js';

const nightly = new Date();
nightly.setHours(nightly.getHours() < 4 ? 4 : 28, 0, 0, 0);
let version = '';

async function refresh() {
  /** @type {Board} */
  const board = await call('board.json');
  version ||= board.version;
  // Only after a response, because a failed reload would leave the browser's error page on the wall.
  if (version !== board.version || Date.now() > nightly.getTime()) location.reload();
  setNow(board.time_wall_us);
  const { inventory, pending, host } = board;
  const shares = fairShare(board.shares?.shares ?? [], 4);
  const services = serviceList(board.services?.services ?? [], 2);
  const room = 8 - (shares ? 3 : 0) - (services ? 2 : 0);
  const next = pending.jobs.filter((job) => job.expected_start_wall_us).slice(0, room);
  const unknown = pending.total > 0 && !next.length && h('p.empty', t('queue.unknown'));
  document.title = `${host} · Divvy`;
  patch(byId('view'), [
    h('h1.unseen', host),
    h(
      'dl.answers',
      freeAnswer(inventory),
      queueAnswers(pending),
      troubleAnswers(inventory),
      maintenanceAnswer(inventory),
      answer(host, clock(now())),
    ),
    h(
      'div.columns',
      gpuMap(inventory),
      h('section', h('h2', t('queue.next')), unknown || nextStarts(next), shares, services),
    ),
  ]);
}

poll(refresh);
