// Shows the status that the service pushes over /live. The two lists are fetched again when they change.
import { byId, element, fill, hideConnectionErrors, number, onClick, request, row, timeElement } from './helpers.js';
import { showNewsletters } from './newsletters.js';

const LABELS = { RETRIED: 'retrying', SENT: 'sent', DIED: 'failed', LEFT_OUT: 'left out', CANCELLED: 'cancelled' };
let lastStatus = {};

/** Resolves with the number of dead letters. */
async function showDeadLetters() {
  const { count, newest } = await request('/dead-letters');
  byId('deadCount').textContent = count > 0 ? `(${count})` : '';
  byId('redrive').hidden = count === 0;
  const rows = newest.map(({ to, reason, attempts, diedAtMs }) =>
    row(`${attempts} ×`, 'DIED', to, timeElement(diedAtMs), reason),
  );
  fill('dead', rows, 'None.');
  return count;
}

async function showSuppressions() {
  const { count, newest } = await request('/suppressions');
  byId('listCount').textContent = count > 0 ? `(${count})` : '';
  const rows = newest.map(({ address, reason, detail }) => {
    const allow = element('button', 'Allow');
    onClick(allow, () => request(`/suppressions?${new URLSearchParams({ address, reason })}`, 'DELETE'));
    return row(reason === 'BOUNCED' ? 'bounced' : 'unsubscribed', reason, address, allow, detail);
  });
  fill('list', rows, 'No address has bounced or unsubscribed.');
}

function setStatus(text, className = '') {
  Object.assign(byId('state'), { textContent: text, className });
}

function recipientsText(to, others) {
  if (to === '') return others > 0 ? `${number(others + 1)} e-mails` : '1 e-mail';
  return others > 0 ? `${to} and ${number(others)} more` : to;
}

function show(status) {
  for (const name of ['waiting', 'sent', 'retried', 'died', 'leftOut']) {
    byId(name).textContent = number(status[name]);
  }
  setStatus('Order confirmations and newsletters. This page updates live.');
  byId('outage').hidden = status.awaySinceMs === null;
  byId('outage').textContent =
    `The mail server has not accepted e-mails since ${new Date(status.awaySinceMs).toLocaleTimeString('en-GB')}. E-mails stay in the queue and use no retry attempts.`;
  const rows = status.steps.map(({ step, to, others, subject, detail, atMs }) => {
    const recipients = recipientsText(to, others);
    return row(
      LABELS[step] ?? step,
      step,
      subject,
      timeElement(atMs),
      detail ? `${recipients}: ${detail}` : recipients,
    );
  });
  fill('steps', rows, 'Nothing yet. Place an order.');
  void showNewsletters();
  const previous = lastStatus;
  lastStatus = status;
  if (previous.died !== status.died) showDeadLetters().catch(invalidateLists);
  if (previous.listVersion !== status.listVersion) showSuppressions().catch(invalidateLists);
}

/** After a failed fetch, this makes the next status update fetch both lists again. */
function invalidateLists() {
  lastStatus = {};
}

const live = new EventSource('/live');
live.onmessage = ({ data }) => show(JSON.parse(data));
live.onopen = hideConnectionErrors;
live.onerror = () => setStatus('Lost the connection to the service. Reconnecting …', 'error');

const items = [{ product: 'bell', quantity: 2, price: 7.25 }];
for (const button of document.querySelectorAll('[data-order]')) {
  onClick(button, () => request('/orders', 'POST', { email: button.dataset.order, name: 'You', items }));
}
onClick(byId('news'), () => {
  const recipients = Array.from({ length: 100 }, (_, index) => `reader-${index + 1}@example.com`);
  return request('/newsletters', 'POST', {
    subject: 'New bells',
    text: 'They ring.\n\nCome and hear them.',
    recipients,
  });
});
onClick(byId('redrive'), async () => {
  await request('/dead-letters/redrive', 'POST');
  const remaining = await showDeadLetters();
  byId('redriven').textContent =
    remaining > 0 ? 'A redrive skips the e-mails of a cancelled newsletter, and those redriven three times.' : '';
});
