// Shows the tables and the jobs of all workers, and polls them once a second while the page is visible.
const byId = (id) => document.getElementById(id);
const number = (value) => value.toLocaleString('en');
const LABELS = { QUEUED: 'queued', RUNNING: 'running', DONE: 'done', FAILED: 'failed', CANCELLED: 'cancelled' };
const POLL_INTERVAL_MS = 1_000;
const PAGE_ROWS = 10;
const MAX_OWN_JOBS = 50;
/** The jobs that this page has started, until they are done. Their outcome is then shown without a click. */
const awaitedIds = new Set();
/** The ids of the jobs that this browser has started, newest first. They have a list of their own. */
const ownIds = () => JSON.parse(localStorage.getItem('queries') ?? '[]');
const storeOwnIds = (ids) => localStorage.setItem('queries', JSON.stringify(ids.slice(0, MAX_OWN_JOBS)));
/** Each caller runs one query at a time, so every browser needs a name of its own. */
const caller = localStorage.getItem('caller') ?? `browser-${Math.random().toString(36).slice(2, 10)}`;
localStorage.setItem('caller', caller);

function element(name, text = '', className = '') {
  const node = document.createElement(name);
  node.textContent = text;
  node.className = className;
  return node;
}

const isUnfinished = (step) => step === 'QUEUED' || step === 'RUNNING';
const warningElement = (text) => element('small', `Warning: ${text}`, 'error');

async function request(path, method = 'GET', body) {
  const json = { headers: { 'content-type': 'application/json' }, body: JSON.stringify(body) };
  const response = await fetch(path, { method, ...(body && json) });
  if (response.ok) return method === 'DELETE' ? undefined : response.json();
  const { message } = await response.json().catch(() => ({}));
  throw new Error([message ?? `${path} failed with status ${response.status}`].flat().join('; '), {
    cause: response.status,
  });
}

/** Runs an action, shows its error if it fails, and refreshes the list. */
async function attempt(run) {
  try {
    await run();
    byId('error').hidden = true;
  } catch (reason) {
    byId('error').textContent = `Request failed: ${reason.message}`;
    byId('error').hidden = false;
    byId('error').scrollIntoView({ block: 'nearest' });
  }
  await refresh();
}

/** Runs an action when the button is clicked, and only once for a double click. */
function onClick(node, run) {
  node.addEventListener('click', async (event) => {
    event.preventDefault();
    if (event.detail > 1) return;
    node.disabled = true;
    await attempt(run);
    node.disabled = false;
  });
  return node;
}

const button = (text, run) => onClick(element('button', text), run);

/** Creates a table with buttons that page through a job's `total` rows. */
async function pagedTable(path, total) {
  const [pager, position, table] = [element('p', '', 'pager'), element('span'), element('table')];
  const lastOffset = Math.floor((total - 1) / PAGE_ROWS) * PAGE_ROWS;
  let shownOffset = 0;
  const targets = () => [
    0,
    Math.max(0, shownOffset - PAGE_ROWS),
    Math.min(lastOffset, shownOffset + PAGE_ROWS),
    lastOffset,
  ];
  const buttons = ['First', 'Previous', 'Next', 'Last'].map((text) => element('button', text));
  const line = (cells, name) => {
    const node = element('tr');
    node.append(...cells.map((cell) => element(name, cell)));
    return node;
  };
  const load = async (offset) => {
    const { columns, rows } = await request(`${path}/table?offset=${offset}`);
    shownOffset = offset;
    table.replaceChildren(line(columns, 'th'), ...rows.map((cells) => line(cells, 'td')));
    position.textContent = `Rows ${number(offset + 1)} to ${number(offset + rows.length)} of ${number(total)}`;
    for (const [index, target] of targets().entries()) buttons[index].disabled = target === offset;
  };
  for (const [index, node] of buttons.entries()) node.onclick = () => void attempt(() => load(targets()[index]));
  await load(0);
  position.role = 'status';
  pager.append(...buttons, position);
  const scrollBox = element('div', '', 'rows');
  scrollBox.tabIndex = 0; // Lets the keyboard scroll it.
  scrollBox.append(table);
  return total > PAGE_ROWS ? [pager, scrollBox] : [scrollBox];
}

/** A job in the list. Its element is reused, so a click, a text selection or an open table survives a refresh. */
class JobEntry {
  item = document.createElement('li');
  #step = '';
  #tag = element('span');
  #actions = element('span', '', 'actions');
  #details = element('small');
  #rowsButton;

  constructor({ id, sql }) {
    this.path = `/queries/${id}`;
    this.item.append(this.#tag, element('code', sql), this.#actions, this.#details);
  }

  show(job) {
    const { step, rows, tookMs, worker, error, warnings = [] } = (this.job = job);
    const details = [
      rows === 1 ? '1 row' : `${number(rows)} rows`,
      `${(tookMs / 1_000).toFixed(1)} s`,
      `caller ${job.caller}`,
    ];
    if (worker !== '') details.push(`worker ${worker}`);
    if (error === '') this.#details.textContent = details.join(' · ');
    if (step === this.#step) return;
    this.#step = step;
    if (error !== '') this.#details.replaceWith(Object.assign(element('pre', error, 'error'), { tabIndex: 0 }));
    this.item.append(...warnings.map(warningElement));
    this.#tag.textContent = LABELS[step] ?? step;
    this.#tag.className = `tag ${step}`;
    this.#actions.replaceChildren(...this.#actionsAt(step, rows));
  }

  showOutcome() {
    this.item.scrollIntoView({ block: 'nearest' });
    this.#rowsButton?.click();
  }

  #actionsAt(step, rows) {
    if (isUnfinished(step)) return [button('Cancel', () => request(this.path, 'DELETE'))];
    if (step !== 'DONE' || rows === 0) return [];
    const all = element('a', 'JSON');
    all.href = `${this.path}/rows`;
    all.download = 'rows.jsonl';
    this.#rowsButton = button('Rows', async () => {
      this.item.append(...(await pagedTable(this.path, rows)));
      this.#rowsButton.remove();
      this.item.scrollIntoView({ block: 'nearest' });
    });
    const csv = element('a', 'CSV');
    csv.href = `${this.path}/rows?format=csv`;
    return [this.#rowsButton, csv, all];
  }
}

let entries = new Map();
function show(jobs) {
  const own = new Set(ownIds());
  entries = new Map(jobs.map((job) => [job.id, entries.get(job.id) ?? new JobEntry(job)]));
  for (const job of jobs) entries.get(job.id).show(job);
  const itemsOf = (ids) => ids.flatMap((id) => entries.get(id)?.item ?? []);
  fill(byId('jobs'), itemsOf([...own]), 'No queries yet. Run one above.');
  fill(byId('others'), itemsOf([...entries.keys()].filter((id) => !own.has(id))), 'None.');
  for (const { id, step } of jobs) if (!isUnfinished(step) && awaitedIds.delete(id)) entries.get(id).showOutcome();
}

/** Items that remain are not moved, because that would reset their scroll position and focus. */
function fill(list, items, emptyText) {
  for (const child of Array.from(list.children)) if (!items.includes(child)) child.remove();
  for (const [index, item] of items.entries()) {
    if (list.children[index] !== item) list.insertBefore(item, list.children[index] ?? null);
  }
  if (items.length === 0) list.append(element('li', emptyText, 'meta'));
}

/** The service lists only the latest jobs. This adds the older ones of this browser, until they expire. */
async function withOwnJobs(latest) {
  const olderIds = ownIds().filter((id) => !latest.some((job) => job.id === id));
  const older = olderIds.map(async (id) => {
    const known = entries.get(id)?.job;
    if (known !== undefined && !isUnfinished(known.step)) return known;
    return await request(`/queries/${id}`).catch((reason) => {
      if (reason.cause !== 404) throw reason;
      if (!awaitedIds.has(id)) storeOwnIds(ownIds().filter((ownId) => ownId !== id));
    });
  });
  return [...latest, ...(await Promise.all(older)).filter(Boolean)];
}

async function startJob(body) {
  const { id } = await request('/queries', 'POST', body);
  awaitedIds.add(id);
  storeOwnIds([id, ...ownIds()]);
}

function setStatus(text, className = '') {
  Object.assign(byId('state'), { textContent: text, className });
}

/** Refreshes run one after another, so that an older response never replaces a newer one. */
let lastRefresh = Promise.resolve();
const refresh = () => (lastRefresh = lastRefresh.then(load));

let isUnreachable = false;
async function load() {
  try {
    showTables(await request('/tables'));
    show(await withOwnJobs(await request('/queries')));
    setStatus('Long-running SQL queries as background jobs. This page updates live.');
    // The error of a request that failed during an outage is outdated once the service responds again.
    if (isUnreachable) byId('error').hidden = true;
    isUnreachable = false;
  } catch (reason) {
    isUnreachable = true;
    setStatus(`Cannot reach the service. Retrying … (${reason.message})`, 'error');
  }
}

let shownTables = '';
function showTables(tables) {
  if (JSON.stringify(tables) === shownTables) return;
  shownTables = JSON.stringify(tables);
  const items = tables.map(({ name, columns, error, warnings = [] }) => {
    const item = element('li');
    const select = element('button', name);
    select.disabled = error !== undefined;
    select.addEventListener('click', () => {
      byId('sql').value = `SELECT * FROM "${name.replaceAll('"', '""')}"`;
      byId('sql').focus();
    });
    const details = error ?? columns.map((column) => `${column.name} ${column.type}`).join(', ');
    item.append(select, element('span', details, error ? 'error' : 'meta'));
    item.append(...warnings.map(({ text }) => warningElement(text)));
    return item;
  });
  byId('tables').replaceChildren(...items);
}

for (const [index, example] of document.querySelectorAll('[data-sql]').entries()) {
  const body = { sql: example.dataset.sql, caller: `${caller}-button-${index + 1}` };
  onClick(example, () => startJob(body));
}
onClick(byId('run'), async () => {
  if (!byId('own').reportValidity()) return;
  await startJob({ sql: byId('sql').value, caller, email: byId('email').value || undefined });
});
byId('sql').addEventListener('keydown', (event) => {
  if (event.key !== 'Enter' || event.shiftKey || event.isComposing) return;
  event.preventDefault();
  if (!event.repeat) byId('run').click();
});
async function poll() {
  if (!document.hidden) await refresh();
  setTimeout(poll, POLL_INTERVAL_MS);
}
void poll();
