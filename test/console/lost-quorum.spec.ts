import { afterAll, expect, it } from '@jest/globals';
import { call, json } from '@trunkline/bus';
import { kafka } from '@trunkline/engine-kafka';
import { freePort, freePorts, startProcess, until } from '@trunkline/test-support';
import { Resources, WAIT_MS } from '../../libs/console/test/overview-scenario.js';
import { startTrunklineNodes } from '../e2e/cluster/nodes.js';
import { CommandLine } from '../e2e/command.js';
import { openConsole, screenshot, stat } from './harness.js';

const Price = call('price', { request: json<number>(), reply: json<number>() });

const resources = new Resources();
afterAll(() => resources.close());

it('shows two killed brokers of three as down, and the lost quorum as critical until they return', async () => {
  const nodes = resources.add(await startTrunklineNodes({ port: await freePorts(3) }));
  const env = { TRUNKLINE_BROKERS: nodes.bootstrap };
  await new CommandLine(() => env).values('topics', 'create', 'orders', '--partitions', '3');
  const shop = resources.service('shop', kafka({ brokers: nodes.bootstrap.split(',') }));
  shop.respond(Price, () => 5);
  await shop.start();
  await shop.request(Price, 1);
  const port = await freePort();
  const args = ['console', '--port', '0', '--metrics-port', String(port)];
  const server = await startProcess('apps/cli/bin/trunkline.js', args, env);
  resources.add({ close: () => server.kill() });
  const loginUrl = server.lines.find((line) => line.startsWith('ready'))!.slice('ready '.length);
  const [cluster, overview] = [await openConsole('/cluster', loginUrl), await openConsole('/', loginUrl)];
  await stat(cluster, 'Brokers up').getByText('3 of 3').waitFor();
  const map = await openConsole('/map?node=service:shop', loginUrl);
  await map.getByText('respond price').waitFor();

  await nodes.kill(2);
  await nodes.kill(3);
  await stat(cluster, 'Brokers up').getByText('1 of 3').waitFor();
  expect(await cluster.getByRole('table', { name: 'Brokers' }).locator('.badge').allInnerTexts()).toEqual([
    'Up',
    'Down',
    'Down',
  ]);
  expect(await stat(cluster, 'Offline partitions').innerText()).toMatch(/[1-9]/);
  await screenshot(cluster, 'lost-quorum-cluster');
  const problem = overview.getByRole('listitem').filter({ hasText: 'lost its quorum' });
  await problem.getByRole('img', { name: 'critical' }).waitFor();
  await overview.getByText('Brokers 2, 3 are down').first().waitFor();
  await screenshot(overview, 'lost-quorum-overview');
  const scrape = async () => await (await fetch(`http://127.0.0.1:${port}/metrics`)).text();
  await until('the metric', async () => /kind="quorum-lost",severity="critical".* 1/.test(await scrape()), WAIT_MS);

  // The service is still running, but its last announcement ages out.
  await map.getByText('The handlers are unknown').waitFor({ timeout: WAIT_MS });
  await map.getByRole('button', { name: 'shop unknown' }).first().waitFor();
  expect(await map.locator('main').innerText()).not.toMatch(/silent|inactive|No handlers|no responders/);
  const calls = await openConsole('/calls/price', loginUrl);
  await calls
    .getByRole('row')
    .filter({ hasText: /shop\s*responder\s*–/ })
    .waitFor();
  await calls.goto(new URL('/calls', loginUrl).href);
  await calls.getByRole('link', { name: 'price' }).or(calls.getByText('The calls cannot be listed')).waitFor();
  expect(await overview.locator('main').innerText()).not.toMatch(/gone silent|0 instances/);

  await Promise.all([nodes.start(2), nodes.start(3)]);
  await stat(cluster, 'Brokers up').getByText('3 of 3').waitFor();
  await problem.waitFor({ state: 'detached' });
  await map.getByText('respond price').waitFor({ timeout: WAIT_MS });
}, 360_000);
