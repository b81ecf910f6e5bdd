import { mkdtempSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { setTimeout as sleep } from 'node:timers/promises';
import { afterEach, beforeEach, expect, it } from '@jest/globals';
import { type TestProcess, freePort, startProcess, until } from '@trunkline/test-support';
import { SlowMailServer } from './slow-mail-server.js';

const TIMEOUT_MS = 180_000;
const TO = 'ada@example.com';

let dataDir: string;
let server: SlowMailServer;
let service: TestProcess;
let url: string;

async function startService(): Promise<void> {
  const port = await freePort();
  url = `http://127.0.0.1:${port}`;
  const settings = { EMAIL_PORT: String(port), EMAIL_DATA_DIR: dataDir, SMTP_URL: `smtp://127.0.0.1:${server.port}` };
  service = await startProcess('apps/email/dist/main.js', [], settings);
}

async function send(id: string): Promise<void> {
  const body = JSON.stringify({ id, recipients: [TO], subject: 'Hi', text: 'Hi.' });
  await fetch(`${url}/newsletters`, { method: 'POST', headers: { 'content-type': 'application/json' }, body });
}
const get = async (path: string) => JSON.parse(await (await fetch(url + path)).text());
const health = () => get('/health/ready');

beforeEach(async () => {
  dataDir = mkdtempSync(join(tmpdir(), 'trunkline-in-flight-'));
  server = await SlowMailServer.start();
  await startService();
  server.hold();
  await send('first');
  await until('the e-mail is in flight', () => server.held === 1, TIMEOUT_MS);
}, TIMEOUT_MS);
afterEach(async () => {
  await service.kill();
  await server.close();
  rmSync(dataDir, { recursive: true, force: true });
});

it(
  'waits for a slow final reply, also for most of a shutdown, and sends no second copy',
  async () => {
    await until('health reports it', async () => (await health()).status !== 'up' || server.dropped > 0, TIMEOUT_MS);
    expect(await health()).toMatchObject({ status: 'degraded', reason: expect.stringContaining('has waited') });
    const stopped = service.stop();
    await sleep(13_000); // The bus aborts a handler's signal after 10 s.
    expect({ held: server.held, dropped: server.dropped }).toEqual({ held: 1, dropped: 0 });
    server.release();
    await stopped;
    await startService();
    await until('its job has finished', async () => (await get('/newsletters/first')).isFinished, TIMEOUT_MS);
    expect(server.received.get(TO)).toBe(1);
  },
  TIMEOUT_MS,
);

it(
  'exits after the shutdown time if the reply never comes, and sends the e-mail after the next start',
  async () => {
    const sinceMs = performance.now();
    await service.stop();
    expect(performance.now() - sinceMs).toBeGreaterThan(24_000);
    expect(performance.now() - sinceMs).toBeLessThan(40_000);
    await until('its connection is closed', () => server.dropped === 1);
    server.release();
    await startService();
    await until('it has arrived', () => server.received.has(TO), TIMEOUT_MS);
  },
  TIMEOUT_MS,
);
