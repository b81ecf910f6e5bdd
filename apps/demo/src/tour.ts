import type { BusHealth, HandlerHealth } from '@trunkline/bus';
import { asError } from '@trunkline/kernel';
import type { DemoConfig } from './config.js';
import type { Inbox } from './inbox.js';

/** The time limit for one step of the tour. */
const STEP_TIMEOUT_MS = 20_000;
const HEALTH_TIMEOUT_MS = 5_000;

export type Log = (line: string) => void;

export interface Step {
  readonly name: string;
  readonly run: (config: DemoConfig, log: Log, inbox: Inbox) => Promise<void>;
  /** The channels whose handlers the step needs. */
  readonly channels: readonly string[];
}

const STEPS: readonly Step[] = [
  { name: 'the order', run: placeOrder, channels: ['orders.placed', 'email.send'] },
  { name: 'the query', run: runQuery, channels: ['query.run'] },
  { name: 'the streamed query', run: streamQuery, channels: ['query.rows'] },
  { name: 'the query job', run: mailQuery, channels: ['query.jobs', 'query.finished', 'email.send'] },
];

/**
 * Sends an order, a query, a streamed query and a query job through the running services, and logs the result of each.
 * A step that fails only logs a warning and leaves the demo running, because the user may need the console to fix the
 * cause.
 */
export async function tour(config: DemoConfig, inbox: Inbox, log: Log, extraSteps: readonly Step[]): Promise<void> {
  for (const { name, run, channels } of [...STEPS, ...extraSteps]) {
    try {
      const paused = (await handlersOf(config, channels)).find(({ state }) => state === 'paused');
      if (paused !== undefined) throw new Error(`${paused.channel} is paused; resume it in the console`);
      await run(config, log, inbox);
    } catch (reason) {
      const problems = (await handlersOf(config, channels)).flatMap(({ channel, state, reason }) =>
        state === 'running' || state === 'paused' ? [] : [`${channel}: ${reason ?? state}`],
      );
      log(`warning: ${name} of the tour failed: ${[asError(reason).message, ...problems].join('; ')}`);
    }
  }
}

/**
 * Fetches the health of these channels' handlers from the two sample services. A service that does not respond is
 * skipped.
 */
async function handlersOf(config: DemoConfig, channels: readonly string[]): Promise<HandlerHealth[]> {
  const read = async (port: number): Promise<readonly HandlerHealth[]> => {
    const signal = AbortSignal.timeout(HEALTH_TIMEOUT_MS);
    const response = await fetch(`http://${config.host}:${port}/health/ready`, { signal });
    return ((await response.json()) as Partial<BusHealth>).lanes ?? [];
  };
  const services = await Promise.all([config.emailPort, config.queryPort].map((port) => read(port).catch(() => [])));
  return services.flat().filter(({ channel }) => channels.includes(channel));
}

async function placeOrder(config: DemoConfig, log: Log, inbox: Inbox): Promise<void> {
  const startedMs = performance.now();
  const id = `tour-${Date.now().toString(36)}`;
  const email = 'ada@example.com';
  const items = [
    { product: 'anvil', quantity: 1, price: 42.5 },
    { product: 'bell', quantity: 3, price: 7.25 },
  ];
  const response = await fetch(`http://${config.host}:${config.emailPort}/orders`, {
    method: 'POST',
    headers: { 'content-type': 'application/json' },
    body: JSON.stringify({ id, email, name: 'Ada Lovelace', items }),
    signal: AbortSignal.timeout(STEP_TIMEOUT_MS),
  });
  if (response.status !== 202)
    throw new Error(`placing the order failed with status ${response.status}: ${await response.text()}`);
  const mail = await inbox.waitFor(({ subject }) => subject.includes(id), AbortSignal.timeout(STEP_TIMEOUT_MS));
  const tookMs = Math.round(performance.now() - startedMs);
  log(`order ${id} -> event orders.placed -> job email.send -> SMTP: "${mail.subject}" to ${mail.to} (${tookMs} ms)`);
}

async function runQuery(config: DemoConfig, log: Log): Promise<void> {
  const startedMs = performance.now();
  const sql = 'SELECT country, count(*) AS orders FROM orders GROUP BY 1 ORDER BY 2 DESC';
  const response = await fetch(queryUrl(config, sql), { signal: AbortSignal.timeout(STEP_TIMEOUT_MS) });
  const result = (await response.json()) as { rows?: [string, string][] };
  if (result.rows === undefined)
    throw new Error(`the query failed with status ${response.status}: ${JSON.stringify(result)}`);
  const total = result.rows.reduce((sum, [, orders]) => sum + Number(orders), 0);
  const tookMs = Math.round(performance.now() - startedMs);
  log(
    `query over ${total.toLocaleString('en')} rows -> call query.run: ${result.rows.length} countries (${tookMs} ms)`,
  );
}

async function streamQuery(config: DemoConfig, log: Log): Promise<void> {
  const startedMs = performance.now();
  const sql = "SELECT order_id, placed_at, amount FROM orders WHERE country = 'JP'";
  const response = await fetch(`${queryUrl(config, sql)}&stream=true`, {
    signal: AbortSignal.timeout(STEP_TIMEOUT_MS),
  });
  if (response.status !== 200 || response.body === null) {
    throw new Error(`the streamed query failed with status ${response.status}: ${await response.text()}`);
  }
  let rows = -1; // The first line holds the columns.
  for await (const bytes of response.body) for (const byte of bytes) if (byte === 10) rows += 1;
  const tookMs = Math.round(performance.now() - startedMs);
  log(`large result -> streamed call query.rows: ${rows.toLocaleString('en')} rows (${tookMs} ms)`);
}

async function mailQuery(config: DemoConfig, log: Log, inbox: Inbox): Promise<void> {
  const startedMs = performance.now();
  const sql = 'SELECT product, sum(quantity) AS sold FROM orders GROUP BY 1 ORDER BY 2 DESC';
  const response = await fetch(`http://${config.host}:${config.queryPort}/queries`, {
    method: 'POST',
    headers: { 'content-type': 'application/json' },
    body: JSON.stringify({ sql, caller: 'tour', email: 'ada@example.com' }),
    signal: AbortSignal.timeout(STEP_TIMEOUT_MS),
  });
  if (response.status !== 202)
    throw new Error(`starting the query job failed with status ${response.status}: ${await response.text()}`);
  const { id } = (await response.json()) as { id: string };
  const mail = await inbox.waitFor(({ subject }) => subject.includes(id), AbortSignal.timeout(STEP_TIMEOUT_MS));
  const tookMs = Math.round(performance.now() - startedMs);
  log(`job query.jobs -> event query.finished -> job email.send -> SMTP: result to ${mail.to} (${tookMs} ms)`);
}

function queryUrl(config: DemoConfig, sql: string): string {
  return `http://${config.host}:${config.queryPort}/query?sql=${encodeURIComponent(sql)}`;
}
