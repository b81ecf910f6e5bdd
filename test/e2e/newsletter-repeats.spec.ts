import { mkdtempSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { afterAll, expect, it } from '@jest/globals';
import { type TestProcess, freePort, startBrokerProcess, startProcess, until } from '@trunkline/testing';
import { RestartableMailServer } from './mail-server.js';

const TIMEOUT_MS = 90_000;
const server = new RestartableMailServer(() => false);
const dataDir = mkdtempSync(join(tmpdir(), 'trunkline-repeats-'));
const processes: TestProcess[] = [];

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
    await server.open();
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
