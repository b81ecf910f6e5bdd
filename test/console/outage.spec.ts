import { mkdtempSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { afterAll, expect, it } from '@jest/globals';
import { type TestProcess, freePort, startBrokerProcess, startProcess } from '@trunkline/test-support';
import { CommandLine } from '../e2e/command.js';
import { openConsole, screenshot } from './harness.js';

const dataDir = mkdtempSync(join(tmpdir(), 'trunkline-outage-'));
let broker: TestProcess | undefined;
let server: TestProcess | undefined;

afterAll(async () => {
  await Promise.all([server?.kill(), broker?.kill()]);
  rmSync(dataDir, { recursive: true, force: true });
});

it('shows a banner while the broker or its own server is down, and recovers without a reload', async () => {
  const [brokerPort, port] = await Promise.all([freePort(), freePort()]);
  const env = { TRUNKLINE_BROKERS: `127.0.0.1:${brokerPort}`, TRUNKLINE_CONSOLE_TOKEN: 'survives-a-restart' };
  const startServer = () => startProcess('apps/cli/bin/trunkline.js', ['console', '--port', String(port)], env);
  const createTopic = (name: string) => new CommandLine(() => env).values('topics', 'create', name);
  broker = await startBrokerProcess(brokerPort, dataDir);
  [server] = await Promise.all([startServer(), createTopic('before-restart')]);
  const page = await openConsole('/cluster?tab=topics', server.lines[0]!.slice('ready '.length));
  await page.getByText('before-restart').waitFor();
  await page.evaluate('window.isSameDocument = true');

  await broker.kill();
  const brokerBanner = page.getByRole('alert').filter({ hasText: 'The broker is unreachable.' });
  await brokerBanner.waitFor();
  await screenshot(page, 'outage');
  expect(await page.evaluate("fetch('/api/overview').then(({ status }) => status)")).toBe(503);
  expect(await page.getByText('before-restart').isVisible()).toBe(true);
  broker = await startBrokerProcess(brokerPort, dataDir);
  await createTopic('after-restart');
  await page.getByText('after-restart').waitFor();
  await brokerBanner.waitFor({ state: 'detached' });

  expect(await server.stop()).toBe(0);
  await page.getByText("The console's server is unreachable.").waitFor();
  server = await startServer();
  await page.getByText('Connected', { exact: true }).waitFor();
  expect(await page.evaluate('window.isSameDocument')).toBe(true);
});
