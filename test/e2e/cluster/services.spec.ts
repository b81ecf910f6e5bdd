import { mkdtempSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { afterAll, beforeAll, describe, expect, it } from '@jest/globals';
import { type TestProcess, freePort, startProcess, until } from '@trunkline/test-support';
import { SlowMailServer } from '../slow-mail-server.js';
import { sleep } from './nemesis.js';
import { type Nodes, startTrunklineNodes } from './nodes.js';

const PORT = Number(process.env['PORT'] ?? 23_192);
const ROWS = 1_000;
const REQUEST_TIMEOUT_MS = 60_000;
const PROGRESS_TIMEOUT_MS = 90_000;
const BETWEEN_MS = 20;
const items = [{ product: 'bell', quantity: 1, price: 1 }];

/** The response that a service must give while its brokers are unavailable. */
const UNAVAILABLE_RESPONSE = /^50[34] .*"code":"(ENGINE_UNAVAILABLE|TIMED_OUT)","message":"[^"]{20,}/;
/**
 * The number of emails in flight (`EMAIL_CONCURRENCY`). An email is sent twice only if the service timed out before it
 * could record the first send.
 */
const MAX_DUPLICATE_EMAILS = 10;

/** Sends requests sequentially until it is stopped. */
class Traffic {
  /** The sequence numbers of the successful requests. */
  readonly succeeded: number[] = [];
  /** The responses of the failed requests. */
  readonly failures: string[] = [];
  #isStopped = false;
  readonly #running: Promise<void>;

  /** `send` resolves with undefined on success, and with the error response otherwise. */
  constructor(private readonly send: (count: number) => Promise<string | undefined>) {
    this.#running = this.#run();
  }

  async stop(): Promise<void> {
    this.#isStopped = true;
    await this.#running;
  }

  async #run(): Promise<void> {
    for (let count = 0; !this.#isStopped; count++) {
      const failure = await this.send(count);
      if (failure === undefined) this.succeeded.push(count);
      else this.failures.push(failure);
      await sleep(BETWEEN_MS);
    }
  }
}

describe('the sample services on a three-node cluster with broker failures', () => {
  const dataDir = mkdtempSync(join(tmpdir(), 'trunkline-services-'));
  const services: TestProcess[] = [];
  let nodes: Nodes;
  let mailServer: SlowMailServer;
  let orders: Traffic;
  let queries: Traffic;

  const recipient = (count: number): string => `order-${count}@example.com`;

  beforeAll(async () => {
    mailServer = await SlowMailServer.start();
    nodes = await startTrunklineNodes({ port: PORT });
    const [emailPort, queryPort] = [await freePort(), await freePort()];
    const brokers = { TRUNKLINE_BROKERS: nodes.bootstrap };
    const smtp = { SMTP_URL: `smtp://127.0.0.1:${mailServer.port}`, EMAIL_PORT: String(emailPort) };
    const data = { QUERY_PORT: String(queryPort), QUERY_DATA_DIR: dataDir, QUERY_ROWS: String(ROWS) };
    services.push(await startProcess('apps/email/dist/main.js', [], { ...brokers, ...smtp }));
    services.push(await startProcess('apps/query/dist/main.js', [], { ...brokers, ...data }));
    orders = new Traffic((count) => placeOrder(emailPort, count));
    queries = new Traffic(() => query(queryPort));
  }, 180_000);
  afterAll(async () => {
    await Promise.all([orders?.stop(), queries?.stop()]);
    await Promise.all(services.map((service) => service.kill()));
    await nodes?.close();
    await mailServer?.close();
    rmSync(dataDir, { recursive: true, force: true });
  }, 120_000);

  async function placeOrder(port: number, count: number): Promise<string | undefined> {
    const response = await fetch(`http://127.0.0.1:${port}/orders`, {
      method: 'POST',
      headers: { 'content-type': 'application/json' },
      body: JSON.stringify({ id: `order-${count}`, email: recipient(count), name: 'Ada', items }),
      signal: AbortSignal.timeout(REQUEST_TIMEOUT_MS),
    });
    const text = await response.text();
    return response.status === 202 ? undefined : `${response.status} ${text}`;
  }

  async function query(port: number): Promise<string | undefined> {
    const sql = encodeURIComponent('SELECT count(*) AS n FROM orders');
    const response = await fetch(`http://127.0.0.1:${port}/query?sql=${sql}`, {
      signal: AbortSignal.timeout(REQUEST_TIMEOUT_MS),
    });
    const text = await response.text();
    if (response.status !== 200) return `${response.status} ${text}`;
    expect(JSON.parse(text)).toMatchObject({ rows: [[String(ROWS)]] });
    return undefined;
  }

  /** Waits until both services have handled 20 more requests successfully. */
  async function waitForProgress(): Promise<void> {
    const [placed, queried] = [orders.succeeded.length + 20, queries.succeeded.length + 20];
    await until('both services make progress', () => orders.succeeded.length >= placed && queries.succeeded.length >= queried, PROGRESS_TIMEOUT_MS).catch((reason: unknown) => {
      const details = [...orders.failures.slice(-3), ...queries.failures.slice(-3)];
      throw new Error([String(reason), ...details, ...services.map(({ lines }) => lines.slice(-10).join('\n'))].join('\n'));
    }); // prettier-ignore
  }

  const duplicateEmails = (): number => [...mailServer.received.values()].filter((times) => times > 1).length;

  it('survive the kill of each broker, of two brokers together, and a rolling restart', async () => {
    await waitForProgress();
    for (const id of nodes.ids) {
      await nodes.kill(id);
      await waitForProgress();
      await nodes.start(id);
      await waitForProgress();
    }
    await Promise.all([nodes.kill(1), nodes.kill(2)]);
    await Promise.all([nodes.start(1), nodes.start(2)]);
    await waitForProgress();
    for (const id of nodes.ids) {
      await nodes.stop(id);
      await nodes.start(id);
    }
    await waitForProgress();
  }, 600_000); // prettier-ignore

  it('return clear errors while two brokers are down for longer than the timeouts, and then recover', async () => {
    expect([orders.failures, queries.failures, duplicateEmails()]).toEqual([[], [], 0]);
    await Promise.all([nodes.kill(2), nodes.kill(3)]);
    await until('an order is rejected', () => orders.failures.length > 0, PROGRESS_TIMEOUT_MS);
    // Calls need no storage, so queries continue if their router is on the remaining broker.
    const { length } = queries.succeeded;
    await until('a query has a result', () => queries.failures.length > 0 || queries.succeeded.length > length, PROGRESS_TIMEOUT_MS);
    await Promise.all([nodes.start(2), nodes.start(3)]);
    await waitForProgress();
    for (const details of [...orders.failures, ...queries.failures]) expect(details).toMatch(UNAVAILABLE_RESPONSE);
  }, 300_000); // prettier-ignore

  it('have sent the email of every accepted order', async () => {
    await Promise.all([orders.stop(), queries.stop()]);
    const missing = (): number[] => orders.succeeded.filter((count) => !mailServer.received.has(recipient(count)));
    await until('every email has arrived', () => missing().length === 0, PROGRESS_TIMEOUT_MS).catch(() => {}); // The assertion below reports missing emails.
    const placed = `${orders.succeeded.length} orders accepted, ${orders.failures.length} rejected`;
    const queried = `${queries.succeeded.length} queries succeeded, ${queries.failures.length} failed`;
    console.log(`${placed}, ${duplicateEmails()} emails sent twice; ${queried}`);
    expect(missing()).toEqual([]);
    expect(duplicateEmails()).toBeLessThanOrEqual(MAX_DUPLICATE_EMAILS);
  }, 180_000); // prettier-ignore
});
