// Cancel, hold and release. A request reaches only jobs that are still in the state that the user saw.
import { call } from './api.js';
import { byId, h, patch } from './dom.js';
import { duration, jobLabel } from './format.js';
import { runTime } from './job_table.js';
import { join, t } from './words.js';

/**
 * What the buttons act on: one job, or several tasks.
 * @typedef {object} Subject
 * @property {number} id of the job, the array, or a line of the batch file
 * @property {{ indices?: Maybe<string>, batch?: boolean }} tasks the selection in the request
 * @property {(action: string) => string} [path] of the request, if it is not divvyd's
 * @property {string} [cancel] other words for that button
 * @property {string} label such as "#41_7"
 * @property {string} question of the dialog for cancelling
 * @property {boolean} waits something can be held
 * @property {boolean} [started] it is one job that has started, which a hold must name
 * @property {boolean} held something is held
 * @property {boolean} [heldByOperator] only operators can release it
 * @property {boolean} [ending] it is too late to cancel
 * @property {string | false} [loss] what a cancellation destroys; without it, only waiting jobs are cancelled
 * @property {boolean} [typed] its ID must be typed to cancel it
 */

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

/** @type {(action: string, subject: Subject) => Promise<void>} */
async function send(action, { id, tasks, path, label, loss, started }) {
  const named = started && action === 'hold';
  const condition = action === 'cancel' ? { waiting_only: !loss } : { skip_unsuitable: !named };
  try {
    const { jobs, note, refused } = await call(path?.(action) ?? `v1/jobs/${id}/${action}`, { ...tasks, ...condition });
    const outcome = t(jobs?.length === 0 ? `${action}.nothing` : `${action}.done`, { job: label });
    const message = refused?.message ?? note;
    announce(message ? t(jobs?.length === 0 ? 'action.failed' : 'action.partial', { message }) : outcome);
  } catch (error) {
    announce(t('action.failed', { message: /** @type {Error} */ (error).message }));
  }
  dispatchEvent(new Event('divvy-refresh'));
}

/**
 * Enter and Escape keep the job.
 * @param {Subject} subject
 */
function confirmCancel(subject) {
  const { id, label, question, loss, typed } = subject;
  const field = /** @type {HTMLInputElement} */ (h('input', { inputmode: 'numeric', 'aria-labelledby': 'loss' }));
  field.oninput = () => yes.toggleAttribute('disabled', field.value.trim() !== String(id));
  const yes = h('button.danger', { disabled: typed }, t('cancel.yes'));
  const no = h('button', { autofocus: true }, t('cancel.no'));
  const dialog = /** @type {HTMLDialogElement} */ (
    h(
      'dialog',
      { 'aria-labelledby': 'question', 'aria-describedby': 'loss', 'data-waiting': !loss && label },
      h('h2', { id: 'question' }, question),
      h('p', { id: 'loss', 'aria-live': 'assertive' }, loss || t('cancel.pending')),
      typed && field,
      h('div.buttons', no, yes),
    )
  );
  no.onclick = () => dialog.close();
  yes.onclick = () => {
    dialog.close();
    send('cancel', subject);
  };
  dialog.onclose = () => dialog.remove();
  document.body.append(dialog);
  dialog.showModal();
}

/**
 * A dialog that was opened for a waiting job cannot cancel it once it has started.
 * @param {Subject} subject
 */
function withdrawMildQuestion({ label, loss }) {
  const dialog = document.querySelector('dialog');
  if (!loss || dialog?.dataset.waiting !== label) return;
  patch(byId('loss'), t('cancel.started'));
  dialog.querySelector('.danger')?.setAttribute('disabled', '');
}

/**
 * Hold and Release each keep their place, so that neither appears under a pointer that aimed at the other.
 * An unavailable button is not `disabled`, because it would lose the keyboard's focus.
 * @type {(subject: Subject, me: Me) => Child}
 */
export function subjectButtons(subject, me) {
  /** @type {(action: string, available: boolean, act?: () => void) => HTMLElement} */
  const button = (action, available, act = () => send(action, subject)) => {
    const words = (action === 'cancel' && subject.cancel) || t(action);
    const onclick = () => available && !document.body.matches('.stale') && act();
    return h('button', { onclick, 'aria-disabled': !available && 'true', 'data-key': action + subject.label }, words);
  };
  const { waits, held, heldByOperator } = subject;
  const releasable = held && (me.operator || !heldByOperator);
  withdrawMildQuestion(subject);
  return [
    (waits || held) && [button('hold', waits), button('release', releasable)],
    button('cancel', !subject.ending, () => confirmCancel(subject)),
  ];
}

/**
 * One job, or the tasks of a folded row.
 * @type {(job: Job) => Subject}
 */
function jobSubject(job) {
  const { array, name, user } = job;
  const label = jobLabel(job);
  const queued = ['pending', 'preparing'].includes(job.state);
  const started = !queued || !!job.has_run;
  const ran = duration(runTime(job));
  // An array has the ID of its first task, so one task must be named by its index.
  const indices = (array?.tasks ?? 1) > 1 ? array?.indices : String(array?.index ?? 0);
  return {
    id: array?.id ?? job.id,
    tasks: array ? { indices } : {},
    label,
    question: t('cancel.question', { job: label, name, user }),
    waits: (queued || !!job.runs_again) && !job.hold,
    started,
    held: !!job.hold,
    heldByOperator: job.hold === 'operator',
    ending: job.state === 'ending' && !job.runs_again,
    loss: started && t('cancel.running', { ran, where: join(job.addresses ?? [], t('list')) }),
  };
}

/** @type {(job: Job, me: Me) => Child} */
export const actionButtons = (job, me) => subjectButtons(jobSubject(job), me);
