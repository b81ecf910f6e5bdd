import { afterEach, expect, it } from '@jest/globals';
import { Bus, json, queue } from '@trunkline/bus';
import { kafka } from '@trunkline/engine-kafka';
import { nodeClock, nodeRandom } from '@trunkline/platform';
import { freePort, until } from '@trunkline/test-support';
import { Proxy } from '../../../e2e/cluster/proxy.js';
import { startTrunkline } from '../../../conformance/engines/trunkline-process.js';

const WAIT_MS = 60_000;
const Reports = queue('reports', json<number>(), { tracked: true, result: json<number>(), keepFinishedMs: 0 });
const opened: { close(): Promise<void> }[] = [];

afterEach(async () => {
  for (const each of opened.splice(0).toReversed()) await each.close();
});

async function startBus(port: number): Promise<Bus> {
  const engine = kafka({ brokers: [`127.0.0.1:${port}`] });
  const bus = new Bus({ service: 'shop', engine, clock: nodeClock, random: nodeRandom });
  opened.push(bus);
  await bus.start();
  return bus;
}

it('reports the end of jobs that are not retained to a process that was disconnected when they finished', async () => {
  const [port, proxy] = [await freePort(), new Proxy(await freePort(), await freePort())];
  const broker = await startTrunkline(port, {
    listeners: `PLAINTEXT://127.0.0.1:${port},PROXIED://127.0.0.1:${proxy.targetPort}`,
    'advertised.listeners': `PLAINTEXT://127.0.0.1:${port},PROXIED://127.0.0.1:${proxy.port}`,
    'listener.security.protocol.map': 'PLAINTEXT:PLAINTEXT,PROXIED:PLAINTEXT',
  });
  opened.push(broker, proxy);
  await proxy.start();
  const [worker, caller] = [await startBus(port), await startBus(proxy.port)];
  const ids = ['awaited', 'watched'];
  for (const id of ids) await caller.enqueue(Reports, 21, { id });
  const result = caller.job(Reports, 'awaited').result({ timeoutMs: WAIT_MS });
  const watch = caller.job(Reports, 'watched').watch();
  await watch.next();
  const outcomes = Promise.allSettled([result, Array.fromAsync(watch, ({ value }) => value).then((all) => all.at(-1))]);
  await caller.job(Reports, 'awaited').status(); // The waits were sent before this request.

  proxy.set('client', { to: { kind: 'hold' }, back: { kind: 'hold' } });
  proxy.cut('client');
  worker.work(Reports, (count) => 2 * count);
  for (const id of ids)
    await until(`${id} is forgotten`, async () => (await worker.job(Reports, id).status()) === undefined, WAIT_MS);
  proxy.heal();
  expect(await outcomes).toMatchObject([{ value: 42 }, { value: 'completed' }]);
});
