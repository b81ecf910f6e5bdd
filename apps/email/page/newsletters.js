// The form for a list, and the recent newsletters.
import { byId, element, fill, isConnectionError, number, onClick, request, row } from './helpers.js';

const MIN_REFRESH_MS = 1_000;
/** The rows are updated in place, because replacing one would swallow a click on its button. */
let rowsById = new Map();
let nextRefreshAtMs = 0;
const RESUME_ADVICE = 'upload the whole list again with the same id; each reader gets only one e-mail';

/** A browser cannot read a chosen file once it has changed, and would report that as a network error. */
async function requireUnchanged(input) {
  const [file] = input.files;
  await file
    .slice(0, 1)
    .arrayBuffer()
    .catch(() => {
      input.value = '';
      throw new Error(`${file.name} was changed or moved after you chose it; choose it again`);
    });
}

/** Says how many rows get an e-mail, and why the others do not. Only a preview has `toSend` and `alreadyQueued`. */
function countsText({ queued, toSend, repeated, alreadyQueued, suppressed, unsubscribed, optOutColumns, rejected }) {
  const leftOut = [
    [repeated, 'repeated'],
    [alreadyQueued, 'already queued with this id'],
    [suppressed, 'suppressed after an unsubscribe or a bounce'],
    [unsubscribed, `unsubscribed or bounced (read from ${optOutColumns.join(', ')})`],
    [rejected, 'rejected'],
  ].filter(([count]) => count > 0);
  const counts = [toSend === undefined ? [queued, 'queued'] : [toSend, 'to send'], ...leftOut];
  return `Rows: ${counts.map(([count, label]) => `${number(count)} ${label}`).join(', ')}.`;
}

/** Posts the form, and shows the report on its list. `headline` describes the response. */
async function submit(path, headline) {
  if (!byId('upload').reportValidity()) return;
  for (const id of ['warnings', 'badRows']) byId(id).replaceChildren();
  byId('mail').hidden = true;
  byId('result').textContent = '';
  await requireUnchanged(byId('upload').elements.list);
  byId('result').textContent = 'Reading the list …';
  const form = new FormData(byId('upload'));
  const report = await request(path, 'POST', form).finally(() => (byId('result').textContent = ''));
  const { rejected, errors, warnings, email } = report;
  const shown = rejected > errors.length ? ` The first ${number(errors.length)} are listed.` : '';
  byId('result').replaceChildren(element('strong', headline(report)), ` ${countsText(report)}${shown}`);
  byId('warnings').append(...warnings.map((warning) => row('warning', 'RETRIED', warning, '')));
  byId('badRows').append(...errors.map(({ line, reason }) => row(`line ${line}`, 'DIED', reason, '')));
  if (email === undefined) return;
  byId('mail').textContent = `To: ${email.to}\nSubject: ${email.subject}\n\n${email.text.trimEnd()}`;
  byId('mail').hidden = false;
}

function createRow(id) {
  const node = document.createElement('li');
  const [cancel, bar] = [element('button', 'Cancel'), element('progress', '')];
  const advice = element('small', `Unless its upload is still running, ${RESUME_ADVICE}.`, 'RETRIED');
  cancel.ariaLabel = `Cancel ${id}`;
  bar.ariaLabel = `Progress of ${id}`;
  onClick(cancel, () => request(`/newsletters/${id}`, 'DELETE'));
  node.append(element('span', ''), cancel, bar, element('small', ''), advice);
  return node;
}

function updateRow({
  id,
  subject,
  startedAtMs,
  isFinished,
  isCancelled,
  isIncomplete,
  waiting,
  sent,
  failed,
  suppressed,
}) {
  const [title, cancel, bar, detail, advice] = rowsById.get(id).children;
  const done = sent + failed + suppressed;
  const counts = `${number(sent)} sent, ${number(waiting)} waiting, ${number(failed)} failed, ${number(suppressed)} left out`;
  title.textContent = subject;
  cancel.hidden = isFinished;
  Object.assign(bar, { max: done + waiting, value: done, hidden: isFinished || isIncomplete });
  advice.hidden = !isIncomplete;
  const state = isCancelled ? 'Cancelled: ' : isIncomplete ? 'Incomplete: ' : '';
  detail.textContent = `${state}${counts} · ${id} · ${new Date(startedAtMs).toLocaleString('en-GB')}`;
}

/** Does nothing while an earlier call is waiting for its response, and for a second afterwards. */
export async function showNewsletters() {
  if (performance.now() < nextRefreshAtMs) return;
  nextRefreshAtMs = Infinity;
  try {
    const newsletters = await request('/newsletters');
    rowsById = new Map(newsletters.map(({ id }) => [id, rowsById.get(id) ?? createRow(id)]));
    for (const newsletter of newsletters) updateRow(newsletter);
    const [rows, shown] = [[...rowsById.values()], byId('newsletters').children];
    const isUnchanged = rows.length === shown.length && rows.every((node, index) => node === shown[index]);
    if (rows.length === 0 || !isUnchanged) fill('newsletters', rows, 'None in the last week.');
  } catch ({ message }) {
    fill('newsletters', [], `The list is unavailable: ${message}`);
  }
  nextRefreshAtMs = performance.now() + MIN_REFRESH_MS;
}

const previewHeadline = () => 'Preview: nothing was queued.';
const sendHeadline = ({ queued }) => `New e-mails: ${number(queued)}.`;
onClick(byId('preview'), () => submit('/newsletters/preview', previewHeadline), byId('formError'));
const send = () =>
  submit('/newsletters/csv', sendHeadline).catch((error) => {
    // The list may be queued in part, so this advice stays on the page after the connection is back.
    if (isConnectionError(error)) throw new Error(`the upload was interrupted; ${RESUME_ADVICE}.`);
    throw error.cause >= 500 ? new Error(`${error.message}. When the service is back, ${RESUME_ADVICE}.`) : error;
  });
onClick(byId('send'), send, byId('formError'));
