// Shows what the service tells over /live; lists are fetched when they have changed.
const byId = (id) => document.getElementById(id);
const words = { QUEUED: 'queued', RETRIED: 'again later', SENT: 'sent', DIED: 'died', LEFT_OUT: 'suppressed' };
let seen = {};

function element(name, text, className = '') {
  const made = document.createElement(name);
  made.textContent = text;
  made.className = className;
  return made;
}

function row(tag, className, title, last, detail) {
  const made = document.createElement('li');
  made.append(element('span', tag, `tag ${className}`), element('span', title), last);
  if (detail) made.append(element('small', detail));
  return made;
}

const clock = (ms) => element('time', new Date(ms).toLocaleTimeString('en-GB'));

function fill(id, rows, empty) {
  byId(id).replaceChildren(...(rows.length > 0 ? rows : [element('p', empty)]));
}

async function ask(path, method = 'GET', body) {
  const json = { headers: { 'content-type': 'application/json' }, body: JSON.stringify(body) };
  const response = await fetch(path, { method, ...(body && json) });
  if (response.ok) return response.status === 204 ? undefined : response.json();
  const { message } = await response.json().catch(() => ({}));
  throw new Error([message ?? `${path} is answered with ${response.status}`].flat().join('; '));
}

/** Runs what a button is for, and says when it did not work. */
function on(button, run) {
  button.addEventListener('click', async () => {
    button.disabled = true;
    const trouble = await run().then(
      () => '',
      ({ message }) => message,
    );
    byId('trouble').textContent = `That did not work: ${trouble}`;
    byId('trouble').hidden = trouble === '';
    button.disabled = false;
  });
}

async function showDead() {
  const { count, newest } = await ask('/dead-letters');
  byId('deadCount').textContent = count > 0 ? `(${count})` : '';
  byId('redrive').hidden = count === 0;
  const rows = newest.map(({ to, reason, attempts, diedAtMs }) =>
    row(`${attempts} ×`, 'DIED', to, clock(diedAtMs), reason),
  );
  fill('dead', rows, 'None.');
}

async function showList() {
  const { count, newest } = await ask('/suppressions');
  byId('listCount').textContent = count > 0 ? `(${count})` : '';
  const rows = newest.map(({ address, reason, detail }) => {
    const allow = element('button', 'Allow');
    on(allow, () => ask(`/suppressions?${new URLSearchParams({ address, reason })}`, 'DELETE'));
    return row(reason === 'BOUNCED' ? 'bounced' : 'no news', reason, address, allow, detail);
  });
  fill('list', rows, 'Nobody: all addresses work, and nobody has unsubscribed.');
}

function tell(text, className = '') {
  Object.assign(byId('state'), { textContent: text, className });
}

function show(now) {
  for (const name of ['waiting', 'sent', 'retried', 'died', 'leftOut']) {
    byId(name).textContent = now[name].toLocaleString('en');
  }
  tell('Orders in, e-mails out. This page is live.');
  byId('away').hidden = now.awaySinceMs === null;
  byId('away').textContent =
    `The mail server has not accepted e-mails since ${new Date(now.awaySinceMs).toLocaleTimeString('en-GB')}. E-mails wait and spend no attempts.`;
  const rows = now.steps.map(({ step, to, others, subject, detail, atMs }) => {
    const whom = others > 0 ? `${to} and ${others.toLocaleString('en')} more` : to;
    return row(words[step] ?? step, step, subject, clock(atMs), detail ? `${whom}: ${detail}` : whom);
  });
  fill('steps', rows, 'Nothing yet. Place an order.');
  const before = seen;
  seen = now;
  if (before.died !== now.died) showDead().catch(forget);
  if (before.listVersion !== now.listVersion) showList().catch(forget);
}

/** What could not be fetched is asked for again at the next word. */
function forget() {
  seen = {};
}

const live = new EventSource('/live');
live.onmessage = ({ data }) => show(JSON.parse(data));
live.onerror = () => tell('The service does not answer; trying again …', 'trouble');

const items = [{ product: 'bell', quantity: 2, price: 7.25 }];
for (const button of document.querySelectorAll('[data-order]')) {
  on(button, () => ask('/orders', 'POST', { email: button.dataset.order, name: 'You', items }));
}
on(byId('news'), () => {
  const recipients = Array.from({ length: 100 }, (_, index) => `reader-${index + 1}@example.com`);
  return ask('/newsletters', 'POST', { subject: 'New bells', text: 'They ring.\n\nCome and hear them.', recipients });
});
on(byId('redrive'), async () => {
  await ask('/dead-letters/redrive', 'POST');
  await showDead();
});
