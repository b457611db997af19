// Cancel, hold and release.
import { call } from './api.js';
import { byId, h, patch } from './dom.js';
import { duration, jobLabel, now } from './format.js';
import { join, t } from './words.js';

let newsTimer = 0;

/**
 * Shows a message for a while. Screen readers announce it.
 * @param {string} text
 */
export function announce(text) {
  patch(byId('news'), text);
  clearTimeout(newsTimer);
  newsTimer = setTimeout(() => patch(byId('news'), null), 10000);
}

/** @type {(job: Job, wholeArray: boolean) => string} */
const target = (job, wholeArray) => (wholeArray ? t('array', { id: `#${job.array?.id}` }) : jobLabel(job));

/** @type {(action: string, job: Job, wholeArray: boolean) => Promise<void>} */
async function send(action, job, wholeArray) {
  // An array has the ID of its first task, so one task must be named by its index.
  const tasks = job.array && !wholeArray ? { indices: String(job.array.index ?? 0) } : {};
  try {
    await call(`v1/jobs/${job.array?.id ?? job.id}/${action}`, tasks);
    announce(t(`${action}.done`, { job: target(job, wholeArray) }));
  } catch (error) {
    announce(t('action.failed', { message: /** @type {Error} */ (error).message }));
  }
  dispatchEvent(new Event('divvy-refresh'));
}

/**
 * Enter and Escape keep the job. For a whole array, its ID must be typed.
 * @type {(job: Job, wholeArray: boolean) => void}
 */
function confirmCancel(job, wholeArray) {
  const id = String(job.array?.id);
  const ran = job.state !== 'pending' && job.start_wall_us && duration(now() - job.start_wall_us);
  const where = join(job.addresses ?? [], t('list'));
  const loss = t(wholeArray ? 'cancel.array' : ran ? 'cancel.running' : 'cancel.pending', {
    id,
    where,
    ran: ran || '',
  });
  const field = /** @type {HTMLInputElement} */ (h('input', { inputmode: 'numeric', 'aria-labelledby': 'loss' }));
  field.oninput = () => yes.toggleAttribute('disabled', field.value.trim() !== id);
  const yes = h('button.danger', { disabled: wholeArray }, t('cancel.yes'));
  const no = h('button', { autofocus: true }, t('cancel.no'));
  const question = t('cancel.question', { job: target(job, wholeArray), name: job.name, user: job.user });
  const content = [h('h2', { id: 'question' }, question), h('p', { id: 'loss' }, loss), wholeArray && field];
  const dialog = /** @type {HTMLDialogElement} */ (
    h('dialog', { 'aria-labelledby': 'question', 'aria-describedby': 'loss' }, content, h('div.buttons', no, yes))
  );
  no.onclick = () => dialog.close();
  yes.onclick = () => {
    dialog.close();
    send('cancel', job, wholeArray);
  };
  dialog.onclose = () => dialog.remove();
  document.body.append(dialog);
  dialog.showModal();
}

/** @type {(job: Job, me: Me, wholeArray: boolean) => Child} */
export function actionButtons(job, me, wholeArray) {
  /** @type {(action: string, act: () => void, allowed?: boolean) => HTMLElement} */
  const button = (action, act, allowed = true) => {
    const onclick = () => document.body.matches('.stale') || act();
    return h('button', { onclick, disabled: !allowed, 'data-key': action }, t(action));
  };
  const action = job.hold ? 'release' : 'hold';
  const waits = job.state === 'pending' || !!job.runs_again;
  const permitted = job.hold !== 'operator' || me.operator;
  return [
    (waits || !!job.hold) && button(action, () => send(action, job, wholeArray), permitted),
    button('cancel', () => confirmCancel(job, wholeArray), wholeArray || waits || job.state !== 'ending'),
  ];
}
