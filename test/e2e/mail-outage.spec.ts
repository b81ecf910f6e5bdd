import { mkdtempSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { afterAll, beforeAll, expect, it } from '@jest/globals';
import { type TestProcess, freePort, startProcess, until } from '@trunkline/test-support';
import { RestartableMailServer } from './mail-server.js';

const ISSUES = 10;
const RECIPIENTS = Array.from({ length: 1_000 }, (_, index) => `reader-${index}@example.com`);
const ALL = ISSUES * RECIPIENTS.length;
/** Allows for a busy machine. An idle one sends 10,000 e-mails in seconds. */
const TIMEOUT_MS = 300_000;

const server = new RestartableMailServer((address) => /7@/.test(address));
const dataDir = mkdtempSync(join(tmpdir(), 'trunkline-outage-'));
let service: TestProcess;
let url: string;

beforeAll(async () => {
  await server.open();
  const port = await freePort();
  url = `http://127.0.0.1:${port}`;
  service = await startProcess('apps/email/dist/main.js', [], {
    EMAIL_PORT: String(port),
    EMAIL_DATA_DIR: dataDir,
    SMTP_URL: `smtp://127.0.0.1:${server.port}`,
    EMAIL_CONCURRENCY: '50',
    EMAIL_DOMAIN_PER_SECOND: '100000',
  });
});
afterAll(async () => {
  await service?.kill();
  await server.close();
  rmSync(dataDir, { recursive: true, force: true });
});

async function request<T>(path: string, body?: object): Promise<T> {
  const headers = { 'content-type': 'application/json' };
  const init = body === undefined ? {} : { method: 'POST', headers, body: JSON.stringify(body) };
  const response = await fetch(url + path, init);
  const text = await response.text();
  if (!response.ok) throw new Error(`${path}: ${response.status} ${text}`);
  return JSON.parse(text) as T;
}
const publish = (issue: number): Promise<unknown> =>
  request('/newsletters', { id: `issue-${issue}`, subject: `Issue ${issue}`, text: 'Bells.', recipients: RECIPIENTS });

interface HandlerStatus {
  readonly name: string;
  readonly breaker: string;
  readonly retried: number;
  readonly deadLettered: number;
}
const worker = async (): Promise<HandlerStatus> => {
  const { lanes } = await request<{ lanes: HandlerStatus[] }>('/health/ready');
  return lanes.find(({ name }) => name === 'work email.send')!;
};

it(
  'delivers 10,000 e-mails exactly once and in order per recipient across an SMTP outage',
  async () => {
    for (let issue = 0; issue < 3; issue++) await publish(issue);
    await until('some are sent', () => server.count > 500, TIMEOUT_MS);
    await server.close();
    const before = server.count;
    await until('the breaker is open', async () => (await worker()).breaker === 'open', TIMEOUT_MS);
    for (let issue = 3; issue < ISSUES; issue++) await publish(issue);
    expect(server.count).toBe(before);
    const { retried, deadLettered } = await worker();
    expect(deadLettered).toBe(0);
    expect(retried).toBeLessThan(100); // Only the e-mails that were in flight.

    server.isBroken = true; // The server returns misconfigured, so some e-mails are dead-lettered.
    await server.open();
    const deadLetterCount = async (): Promise<number> => (await worker()).deadLettered;
    await until(
      'every e-mail is sent or dead-lettered',
      async () => server.count + (await deadLetterCount()) === ALL,
      TIMEOUT_MS,
    );
    const dead = await deadLetterCount();
    expect(dead).toBeGreaterThan(100);
    server.isBroken = false;
    expect(await request('/dead-letters/redrive', {})).toEqual({ redriven: dead, quarantined: 0 });
    await until('all are sent', () => server.count >= ALL, TIMEOUT_MS);

    const issues = Array.from({ length: ISSUES }, (_, issue) => `Issue ${issue}`);
    const mismatched = RECIPIENTS.filter((address) => server.accepted.get(address)?.join() !== issues.join());
    expect(mismatched.map((address) => [address, server.accepted.get(address)])).toEqual([]);
    expect(server.count).toBe(ALL);
    expect(await request('/dead-letters')).toEqual({ count: 0, newest: [] });
  },
  2 * TIMEOUT_MS,
);
