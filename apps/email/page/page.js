// Shows the status that the service pushes over /live. The two lists are fetched again when they change.
const byId = (id) => document.getElementById(id);
const LABELS = { RETRIED: 'retrying', SENT: 'sent', DIED: 'failed', LEFT_OUT: 'left out' };
let lastStatus = {};

function element(name, text, className = '') {
  const node = document.createElement(name);
  node.textContent = text;
  node.className = className;
  return node;
}

function row(tag, className, title, last, detail) {
  const node = document.createElement('li');
  node.append(element('span', tag, `tag ${className}`), element('span', title), last);
  if (detail) node.append(element('small', detail));
  return node;
}

const timeElement = (ms) => element('time', new Date(ms).toLocaleTimeString('en-GB'));

function fill(id, rows, empty) {
  byId(id).replaceChildren(...(rows.length > 0 ? rows : [element('li', empty, 'meta')]));
}

async function request(path, method = 'GET', body) {
  const json = { headers: { 'content-type': 'application/json' }, body: JSON.stringify(body) };
  const response = await fetch(path, { method, ...(body instanceof FormData ? { body } : body && json) });
  if (response.ok) return response.status === 204 ? undefined : response.json();
  const { message } = await response.json().catch(() => ({}));
  throw new Error([message ?? `${path} failed with status ${response.status}`].flat().join('; '));
}

/** Runs an action when the button is clicked, and shows its error if it fails. */
function onClick(button, run) {
  button.addEventListener('click', async () => {
    button.disabled = true;
    const error = await run().then(
      () => '',
      ({ message }) => message,
    );
    byId('error').textContent = `Request failed: ${error}`;
    byId('error').hidden = error === '';
    button.disabled = false;
  });
}

async function showDeadLetters() {
  const { count, newest } = await request('/dead-letters');
  byId('deadCount').textContent = count > 0 ? `(${count})` : '';
  byId('redrive').hidden = count === 0;
  const rows = newest.map(({ to, reason, attempts, diedAtMs }) =>
    row(`${attempts} ×`, 'DIED', to, timeElement(diedAtMs), reason),
  );
  fill('dead', rows, 'None.');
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

const newsletterPath = () => `/newsletters/${encodeURIComponent(byId('newsletterId').value)}`;

/** Shows the newsletter whose id is in the form, so that it can also be cancelled after a reload. */
async function showNewsletter() {
  const status = byId('newsletterId').value === '' ? undefined : await request(newsletterPath()).catch(() => {});
  byId('cancel').hidden = status === undefined || status.isFinished;
  byId('progress').textContent =
    status === undefined
      ? ''
      : `${status.isCancelled ? 'Cancelled: ' : ''}${status.sent} sent, ${status.waiting} waiting, ${status.failed} failed, ${status.suppressed} left out`;
}

async function uploadList() {
  if (!byId('upload').reportValidity()) return;
  for (const id of ['warnings', 'badRows']) byId(id).replaceChildren();
  byId('uploaded').textContent = 'Uploading …';
  const { accepted, unsubscribed, rejected, errors, warnings } = await request(
    '/newsletters/csv',
    'POST',
    new FormData(byId('upload')),
  ).finally(() => (byId('uploaded').textContent = ''));
  const shown = rejected > errors.length ? ` The first ${errors.length} are listed.` : '';
  const leftOut = unsubscribed > 0 ? `, ${unsubscribed} unsubscribed` : '';
  byId('uploaded').textContent = `Rows: ${accepted} accepted, ${rejected} rejected${leftOut}.${shown}`;
  byId('warnings').replaceChildren(...warnings.map((warning) => row('warning', 'RETRIED', warning, '')));
  byId('badRows').append(...errors.map(({ line, reason }) => row(`line ${line}`, 'DIED', reason, '')));
}

function setStatus(text, className = '') {
  Object.assign(byId('state'), { textContent: text, className });
}

function show(status) {
  for (const name of ['waiting', 'sent', 'retried', 'died', 'leftOut']) {
    byId(name).textContent = status[name].toLocaleString('en');
  }
  setStatus('Order confirmations and newsletters. This page updates live.');
  byId('outage').hidden = status.awaySinceMs === null;
  byId('outage').textContent =
    `The mail server has not accepted e-mails since ${new Date(status.awaySinceMs).toLocaleTimeString('en-GB')}. E-mails stay in the queue and use no retry attempts.`;
  const rows = status.steps.map(({ step, to, others, subject, detail, atMs }) => {
    const recipients = others > 0 ? `${to} and ${others.toLocaleString('en')} more` : to;
    return row(
      LABELS[step] ?? step,
      step,
      subject,
      timeElement(atMs),
      detail ? `${recipients}: ${detail}` : recipients,
    );
  });
  fill('steps', rows, 'Nothing yet. Place an order.');
  void showNewsletter();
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
onClick(byId('send'), uploadList);
onClick(byId('cancel'), () => request(newsletterPath(), 'DELETE'));
onClick(byId('redrive'), async () => {
  await request('/dead-letters/redrive', 'POST');
  await showDeadLetters();
});
