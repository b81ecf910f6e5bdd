import { setTimeout as sleep } from 'node:timers/promises';
import { afterEach, expect, it } from '@jest/globals';
import { Bus, json, queue, topic } from '@trunkline/bus';
import { kafka } from '@trunkline/engine-kafka';
import { silentLogger } from '@trunkline/kernel';
import { NodeDisk, NodeNetwork, nodeClock, nodeRandom } from '@trunkline/platform';
import { GatedDisk, type TestBroker, startTestBroker, until } from '@trunkline/test-support';
import { registerDiskMetrics } from '../../../../apps/broker/src/http/disk-metrics.js';
import { MetricRegistry } from '../../../../apps/broker/src/http/metric-registry.js';
import { TestCli } from '../../../../apps/cli/src/in-process.js';
import { HANDLERS } from '../../../../libs/broker/src/handler-table.js';
import { withApiVersions } from '../../../../libs/broker/src/handlers/discovery/18-api-versions.js';

const GB = 1e9;
const Orders = topic('orders', json<number>(), { partitions: 1 });
const Mail = queue('mail', json<number>());
let node: TestBroker;
let bus: Bus;
let disk: GatedDisk;

afterEach(async () => {
  disk.release();
  await bus.close();
  await node.stop();
});

async function start(freeBytes: number, { handlers = HANDLERS, deliveryTimeoutMs = 30_000 } = {}) {
  let skippedMs = 0;
  const clock = { ...nodeClock, monotonicMs: () => nodeClock.monotonicMs() + skippedMs };
  disk = Object.assign(new GatedDisk(new NodeDisk()), { space: async () => ({ freeBytes, totalBytes: 100 * GB }) });
  const config = { 'offsets.topic.num.partitions': '1' };
  node = await startTestBroker({ disk, clock, handlers, config, network: new NodeNetwork() });
  const address = `127.0.0.1:${node.broker.addresses[0]!.advertised.port}`;
  const engine = kafka({ brokers: [address], deliveryTimeoutMs });
  bus = new Bus({ service: 'shop', engine, clock: nodeClock, random: nodeRandom, logger: silentLogger });
  await bus.start();
  const registry = new MetricRegistry();
  registerDiskMetrics(registry, () => node.broker.stats().disks);
  return {
    skip: (ms: number) => (skippedMs += ms),
    doctor: () => new TestCli(() => address).run(['doctor']),
    metric: async (name: string) =>
      Number(new RegExp(`^trunkline_disk_${name}\\b.* (\\S+)$`, 'm').exec(await registry.text())![1]),
  };
}

it('shows a full disk in the metrics, in doctor and in the health of a sender', async () => {
  const { doctor, metric } = await start(0.02 * GB, { deliveryTimeoutMs: 2_000 });
  await expect(bus.publish(Orders, 1)).rejects.toMatchObject({
    code: 'ENGINE_UNAVAILABLE',
    details: { isServerFull: true },
  });
  expect(bus.health()).toMatchObject({ status: 'down', isServerFull: true });
  expect({ full: await metric('full'), size: await metric('size_bytes') }).toEqual({ full: 1, size: 100 * GB });
  expect((await metric('free_bytes')) / GB).toBeCloseTo(0.02);
  expect(await doctor()).toMatchObject({ code: 1, stdout: expect.stringMatching(/BROKEN .* it rejects producers/) });
});

it.each([
  ['plain', (index: number) => bus.publish(Orders, index)],
  ['deduplicated', (index: number) => bus.enqueue(Mail, index, { dedupeId: `${index}`, dedupeMs: 60_000 })],
])('reports a full disk to every %s send that waited behind a rejected one', async (_, send) => {
  await start(0.02 * GB, { deliveryTimeoutMs: 3_000 });
  const errors = [];
  for (let index = 0; index < 50; index++) {
    errors.push(send(index).catch((error) => error));
    await sleep(20); // Paces the sends, so that they form separate batches.
  }
  expect((await Promise.all(errors)).filter((error) => error?.details?.isServerFull !== true).map(String)).toEqual([]);
});

it('shows a stalled sync while it lasts, and then as a slow one', async () => {
  const { doctor, metric, skip } = await start(50 * GB);
  await bus.publish(Orders, 1);
  expect(await metric('log_bytes')).toBeGreaterThan(0);
  expect(await doctor()).toMatchObject({ code: 0, stdout: expect.stringMatching(/^ok .* of logs\n.* latest syncs/m) });

  disk.hold('sync', /orders-0.*\.log$/);
  const sent = bus.publish(Orders, 2);
  await until('the sync waits', () => disk.held === 1);
  skip(25_000);
  expect(await metric('pending_seconds')).toBeGreaterThanOrEqual(25);
  expect(await doctor()).toMatchObject({ code: 1, stdout: expect.stringMatching(/BROKEN .* has not returned for/) });

  disk.release();
  await sent;
  expect(await metric('sync_seconds_total')).toBeGreaterThanOrEqual(25);
  expect(await doctor()).toMatchObject({ code: 0, stdout: expect.stringMatching(/notice +the latest syncs/) });
});

it('warns of little space on a broker without the extension', async () => {
  const others = HANDLERS.filter(({ api }) => !['DescribeDisks', 'ApiVersions'].includes(api.name));
  const { doctor } = await start(10 * GB, { handlers: withApiVersions(others) });
  expect(await doctor()).toMatchObject({ code: 0, stdout: expect.stringMatching(/notice .* of logs\n.*enlarge/) });
});
