// The form for a list, and the recent newsletters.
import { byId, element, fill, number, onClick, request, row } from './helpers.js';

const MIN_REFRESH_MS = 1_000;
/** The rows are updated in place, because replacing one would swallow a click on its button. */
let rowsById = new Map();
let nextRefreshAtMs = 0;

/** Posts the form, and shows the report on its list. `headline` describes the response. */
async function submit(path, headline) {
  if (!byId('upload').reportValidity()) return;
  for (const id of ['warnings', 'badRows']) byId(id).replaceChildren();
  byId('mail').hidden = true;
  byId('result').textContent = 'Reading the list …';
  const form = new FormData(byId('upload'));
  const report = await request(path, 'POST', form).finally(() => (byId('result').textContent = ''));
  const { accepted, unsubscribed, optOutColumns, rejected, errors, warnings, email } = report;
  const leftOut =
    unsubscribed > 0 ? `, ${number(unsubscribed)} unsubscribed (read from ${optOutColumns.join(', ')})` : '';
  const shown = rejected > errors.length ? ` The first ${number(errors.length)} are listed.` : '';
  const counts = `Rows: ${number(accepted)} accepted${leftOut}, ${number(rejected)} rejected.${shown}`;
  byId('result').replaceChildren(element('strong', headline(report)), ` ${counts}`);
  byId('warnings').append(...warnings.map((warning) => row('warning', 'RETRIED', warning, '')));
  byId('badRows').append(...errors.map(({ line, reason }) => row(`line ${line}`, 'DIED', reason, '')));
  if (email === undefined) return;
  byId('mail').textContent = `To: ${email.to}\nSubject: ${email.subject}\n\n${email.text.trimEnd()}`;
  byId('mail').hidden = false;
  byId('result').append(' The accepted rows include repeated and suppressed addresses, which are skipped.');
}

function createRow(id) {
  const node = document.createElement('li');
  const [cancel, bar] = [element('button', 'Cancel'), element('progress', '')];
  cancel.ariaLabel = `Cancel ${id}`;
  bar.ariaLabel = `Progress of ${id}`;
  onClick(cancel, () => request(`/newsletters/${id}`, 'DELETE'));
  node.append(element('span', ''), cancel, bar, element('small', ''));
  return node;
}

function updateRow({ id, subject, startedAtMs, isFinished, isCancelled, waiting, sent, failed, suppressed }) {
  const [title, cancel, bar, detail] = rowsById.get(id).children;
  const done = sent + failed + suppressed;
  const counts = `${number(sent)} sent, ${number(waiting)} waiting, ${number(failed)} failed, ${number(suppressed)} left out`;
  title.textContent = subject;
  cancel.hidden = isFinished;
  Object.assign(bar, { max: done + waiting, value: done, hidden: isFinished });
  detail.textContent = `${isCancelled ? 'Cancelled: ' : ''}${counts} · ${id} · ${new Date(startedAtMs).toLocaleString('en-GB')}`;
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
onClick(byId('send'), () => submit('/newsletters/csv', sendHeadline), byId('formError'));
