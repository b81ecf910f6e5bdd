import { mkdtempSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { afterAll, beforeAll, expect, it } from '@jest/globals';
import { Bus, json, queue } from '@trunkline/bus';
import { kafka } from '@trunkline/engine-kafka';
import { nodeClock, nodeRandom } from '@trunkline/platform';
import { type TestProcess, freePort, startBrokerProcess, startProcess, until } from '@trunkline/test-support';
import { RestartableMailServer } from './mail-server.js';

const TIMEOUT_MS = 90_000;
const server = new RestartableMailServer(() => false);
const dataDir = mkdtempSync(join(tmpdir(), 'trunkline-repeats-'));
const processes: TestProcess[] = [];

beforeAll(() => server.open());
afterAll(async () => {
  await Promise.all(processes.map((process) => process.kill()));
  await server.close();
  rmSync(dataDir, { recursive: true, force: true });
});

async function startService(brokerPort: number): Promise<string> {
  const port = await freePort();
  const settings = {
    EMAIL_PORT: String(port),
    EMAIL_DATA_DIR: dataDir,
    SMTP_URL: `smtp://127.0.0.1:${server.port}`,
    TRUNKLINE_BROKERS: `127.0.0.1:${brokerPort}`,
  };
  processes.push(await startProcess('apps/email/dist/main.js', [], settings));
  return `http://127.0.0.1:${port}`;
}

/** Sends an invoice and a newsletter, always with the same ids, and returns the newsletter's final counts. */
async function send(url: string, readers: number): Promise<unknown> {
  const invoice = JSON.stringify({ id: 'invoice', to: 'ada@example.com', subject: 'Invoice', text: 'Attached.' });
  await fetch(`${url}/emails`, { method: 'POST', headers: { 'content-type': 'application/json' }, body: invoice });
  const rows = Array.from({ length: readers }, (_, index) => `reader-${index}@d${index % 5}.example,Reader ${index}\n`);
  const body = new FormData();
  body.set('id', 'spring');
  body.set('subject', 'For {{name}}');
  body.set('text', 'Bells.');
  body.set('list', new Blob(['email,name\n', ...rows, 'READER-0@d0.example,Again']));
  expect((await fetch(`${url}/newsletters/csv`, { method: 'POST', body })).status).toBe(202);
  const finalCounts = async (): Promise<unknown> => {
    const status = (await (await fetch(`${url}/newsletters/spring`)).json()) as { isFinished: boolean };
    return status.isFinished && status;
  };
  return await until('the newsletter has finished', finalCounts, TIMEOUT_MS);
}

it(
  'sends nothing twice when requests are repeated at two instances, and with more readers after a restart',
  async () => {
    const brokerPort = await freePort();
    processes.push(await startBrokerProcess(brokerPort, join(dataDir, 'broker'), { 'http.listener': 'off' }));
    const urls = await Promise.all([startService(brokerPort), startService(brokerPort)]);
    expect(await Promise.all(urls.map((url) => send(url, 300)))).toMatchObject([{ sent: 300 }, { sent: 300 }]);
    await Promise.all(processes.splice(1).map((process) => process.stop()));
    expect(await send(await startService(brokerPort), 310)).toMatchObject({ sent: 310 });
    expect({ emails: server.count, recipients: server.accepted.size }).toEqual({ emails: 311, recipients: 311 });
    expect(server.accepted.get('reader-0@d0.example')).toEqual(['For Reader 0']);
  },
  3 * TIMEOUT_MS,
);

it(
  'sends an e-mail once when its request is repeated after its job was forgotten and everything has restarted',
  async () => {
    const brokerPort = await freePort();
    const start = async (): Promise<string> => {
      processes.push(await startBrokerProcess(brokerPort, join(dataDir, 'forgetful'), { 'http.listener': 'off' }));
      return await startService(brokerPort);
    };
    const to = 'bob@example.com';
    const post = async (url: string, id: string): Promise<void> => {
      const body = JSON.stringify({ id, to, subject: id, text: 'Attached.' });
      const headers = { 'content-type': 'application/json' };
      expect((await fetch(`${url}/emails`, { method: 'POST', headers, body })).status).toBe(202);
    };
    await post(await start(), 'first');
    await until('it is sent', () => server.accepted.get(to), TIMEOUT_MS);
    const bus = new Bus({
      service: 'operator',
      engine: kafka({ brokers: [`127.0.0.1:${brokerPort}`] }),
      clock: nodeClock,
      random: nodeRandom,
    });
    await bus.start();
    const jobs = bus.jobs(queue('email.send', json(), { tracked: true, priorities: true }));
    await until('its job is forgotten', () => jobs.clean({ state: 'completed' }), TIMEOUT_MS);
    await bus.close();
    for (const process of processes.splice(-2).toReversed()) await process.stop();
    const url = await start();
    await post(url, 'first');
    await post(url, 'second');
    await until('the next one is sent', () => server.accepted.get(to)?.includes('second'), TIMEOUT_MS);
    expect(server.accepted.get(to)).toEqual(['first', 'second']);
  },
  3 * TIMEOUT_MS,
);
