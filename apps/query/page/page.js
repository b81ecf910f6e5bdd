// Shows the jobs of all workers, and polls them once a second while the page is visible.
const byId = (id) => document.getElementById(id);
const LABELS = { QUEUED: 'queued', RUNNING: 'running', DONE: 'done', FAILED: 'failed', CANCELLED: 'cancelled' };
const POLL_INTERVAL_MS = 1_000;
const PREVIEW_ROWS = 10;
/** The jobs that this page has started, until they are done. Their rows are then shown without a click. */
const awaitedIds = new Set();

function element(name, text = '', className = '') {
  const node = document.createElement(name);
  node.textContent = text;
  node.className = className;
  return node;
}

const warningElement = (text) => element('small', `Warning: ${text}`, 'error');

async function request(path, method = 'GET', body) {
  const json = { headers: { 'content-type': 'application/json' }, body: JSON.stringify(body) };
  const response = await fetch(path, { method, ...(body && json) });
  if (response.ok) return response;
  const { message } = await response.json().catch(() => ({}));
  throw new Error([message ?? `${path} failed with status ${response.status}`].flat().join('; '));
}

/** Runs an action, shows its error if it fails, and refreshes the list. */
async function attempt(run) {
  try {
    await run();
    byId('error').hidden = true;
  } catch (reason) {
    byId('error').textContent = `Request failed: ${reason.message}`;
    byId('error').hidden = false;
  }
  await refresh();
}

function button(text, run) {
  const node = element('button', text);
  node.addEventListener('click', async () => {
    node.disabled = true;
    await attempt(run);
    node.disabled = false;
  });
  return node;
}

/** Reads the column line and the first rows, and cancels the rest of the download. */
async function firstLines(path) {
  const { body } = await request(path);
  const reader = body.pipeThrough(new TextDecoderStream()).getReader();
  let lines = [''];
  while (lines.length <= PREVIEW_ROWS + 1) {
    const { done, value } = await reader.read();
    if (done) break;
    lines = (lines.join('\n') + value).split('\n');
  }
  await reader.cancel();
  return lines
    .slice(0, PREVIEW_ROWS + 1)
    .filter(Boolean)
    .map((line) => JSON.parse(line));
}

/** Writes an interval as SQL does, such as `1 month 2 days 03:04:05.5`. */
function intervalText({ months, days, micros }) {
  const counted = (count, unit) => (count === 0 ? '' : `${count} ${unit}${Math.abs(count) === 1 ? '' : 's'}`);
  const date = [counted(Math.trunc(months / 12), 'year'), counted(months % 12, 'month'), counted(days, 'day')];
  const total = BigInt(micros.replace('-', ''));
  const clock = [total / 3_600_000_000n, (total / 60_000_000n) % 60n, (total / 1_000_000n) % 60n];
  const fraction = `.${String(total % 1_000_000n).padStart(6, '0')}`.replace(/\.?0*$/, '');
  const time = `${micros.startsWith('-') ? '-' : ''}${clock.map((part) => String(part).padStart(2, '0')).join(':')}${fraction}`;
  return [...date, total === 0n ? '' : time].filter(Boolean).join(' ') || time;
}

function cellText(cell, type) {
  if (cell === null) return '';
  if (type === 'INTERVAL') return intervalText(cell);
  return typeof cell === 'object' ? JSON.stringify(cell) : String(cell);
}

async function tableOf(path) {
  const [columns, ...rows] = await firstLines(path);
  const line = (cells, name) => {
    const node = document.createElement('tr');
    node.append(...cells.map((cell) => element(name, cell)));
    return node;
  };
  const table = document.createElement('table');
  const headings = columns.map(({ name }) => name);
  const texts = rows.map((cells) => cells.map((cell, index) => cellText(cell, columns[index].type)));
  table.append(line(headings, 'th'), ...texts.map((cells) => line(cells, 'td')));
  const scrollBox = element('div', '', 'rows');
  scrollBox.tabIndex = 0; // Lets the keyboard scroll it.
  scrollBox.append(table);
  return scrollBox;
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

  show({ step, rows, tookMs, worker, caller, error, warnings = [] }) {
    const details = [
      rows === 1 ? '1 row' : `${rows.toLocaleString('en')} rows`,
      `${(tookMs / 1_000).toFixed(1)} s`,
      `caller ${caller}`,
    ];
    if (worker !== '') details.push(`worker ${worker}`);
    this.#details.textContent = error === '' ? details.join(' · ') : error;
    if (step === this.#step) return;
    this.#step = step;
    this.item.append(...warnings.map(warningElement));
    this.#tag.textContent = LABELS[step] ?? step;
    this.#tag.className = `tag ${step}`;
    this.#actions.replaceChildren(...this.#actionsAt(step, rows));
  }

  showRows() {
    this.#rowsButton?.click();
  }

  #actionsAt(step, rows) {
    if (step === 'QUEUED' || step === 'RUNNING') return [button('Cancel', () => request(this.path, 'DELETE'))];
    if (step !== 'DONE' || rows === 0) return [];
    const all = element('a', 'JSON');
    all.href = `${this.path}/rows`;
    all.download = 'rows.jsonl';
    this.#rowsButton = button(rows > PREVIEW_ROWS ? `First ${PREVIEW_ROWS} rows` : 'Rows', async () => {
      this.item.append(await tableOf(all.href));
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
  const before = [...entries.keys()].join();
  entries = new Map(jobs.map((job) => [job.id, entries.get(job.id) ?? new JobEntry(job)]));
  for (const job of jobs) entries.get(job.id).show(job);
  if (jobs.length === 0) byId('jobs').replaceChildren(element('li', 'No queries yet. Run one above.', 'meta'));
  else if ([...entries.keys()].join() !== before)
    byId('jobs').replaceChildren(...[...entries.values()].map(({ item }) => item));
  for (const { id, step } of jobs) if (step === 'DONE' && awaitedIds.delete(id)) entries.get(id).showRows();
}

async function startJob(body) {
  const { id } = await (await request('/queries', 'POST', body)).json();
  awaitedIds.add(id);
}

function setStatus(text, className = '') {
  Object.assign(byId('state'), { textContent: text, className });
}

async function refresh() {
  try {
    show(await (await request('/queries')).json());
    setStatus('Long-running SQL queries as background jobs. This page updates live.');
  } catch (reason) {
    setStatus(`Cannot reach the service. Retrying … (${reason.message})`, 'error');
  }
}

async function showTables() {
  const tables = await (await request('/tables')).json();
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
  const body = { sql: example.dataset.sql, caller: `button-${index + 1}` };
  example.addEventListener('click', () => void attempt(() => startJob(body)));
}
byId('own').addEventListener('submit', (event) => {
  event.preventDefault();
  const body = { sql: byId('sql').value, caller: 'you', email: byId('email').value || undefined };
  void attempt(() => startJob(body));
});
byId('sql').addEventListener('keydown', (event) => {
  if (event.key !== 'Enter' || event.shiftKey || event.isComposing) return;
  event.preventDefault();
  byId('own').requestSubmit();
});
void attempt(showTables);
setInterval(() => document.hidden || void refresh(), POLL_INTERVAL_MS);
