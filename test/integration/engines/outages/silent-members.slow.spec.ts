import { afterEach, beforeEach, expect, it } from '@jest/globals';
import { EmbeddedBroker } from '@trunkline/engine-embedded';
import { type KafkaEngine, kafka } from '@trunkline/engine-kafka';
import { startProcess, until } from '@trunkline/test-support';

const cleanups: (() => unknown)[] = [];
let engine: KafkaEngine;
let bootstrap: string;

beforeEach(async () => {
  const broker = await EmbeddedBroker.start({ memory: true });
  ({ bootstrap } = broker);
  engine = kafka({ brokers: [bootstrap] });
  cleanups.push(
    () => broker.close(),
    () => engine.close(),
  );
  await engine.start();
  await engine.ensure(['orders', 'refunds'].map((channel) => ({ channel, partitions: 2 })));
});
afterEach(async () => {
  for (const cleanup of cleanups.splice(0).toReversed()) await cleanup();
});

async function startOther() {
  const other = await startProcess('test/integration/engines/outages/silent-subscriber.mjs', [bootstrap]);
  cleanups.push(() => other.kill());
  return other;
}

async function subscribe(channel: string) {
  const handled: string[] = [];
  const mode = { kind: 'group', group: 'billing' } as const;
  const subscription = await engine.subscribe(
    { channels: [channel], mode, order: 'key', concurrency: 8, from: 'latest', countsCrashes: true },
    async ({ partition, offset }) => void handled.push(`${channel}/${partition}/${offset}`),
  );
  return { subscription, handled };
}

const publishToEach = (channel: string) =>
  engine.publish([0, 1].map((partition) => ({ channel, partition, value: new Uint8Array(1), headers: new Map() })));

it('a deploy proceeds beside a stopped member, which keeps its partition and its running event', async () => {
  const silent = await startOther();
  const old = await subscribe('orders');
  await until('each member has a partition', () => old.subscription.status().assigned.length === 1, 20_000);
  const [freed] = old.subscription.status().assigned;
  await publishToEach('orders');
  await until('both events have started', () => old.handled.length === 1 && silent.lines.length === 2);
  silent.child.kill('SIGSTOP');
  await old.subscription.close(1_000);

  const next = await subscribe('orders');
  expect(next.subscription.status()).toMatchObject({ assigned: [], notice: 'waiting for its group to rebalance' });
  await publishToEach('orders');
  await until('the freed partition is served', () => next.handled.length > 0, 30_000);
  expect(next.subscription.status().assigned).toEqual([freed]);

  silent.child.kill('SIGCONT');
  silent.child.kill('SIGUSR2');
  await until(
    'all events are committed',
    async () => (await engine.capabilities.lag('orders', 'billing')) === 0,
    20_000,
  );
  expect(next.handled).toEqual([`${freed}/1`]);
  expect(silent.lines.map((line) => line.split(' ')[0])).toEqual(['ready', 'started', 'started']);
}, 90_000);

it('a start waits for the rebalance if it could otherwise miss an event', async () => {
  (await startOther()).child.kill('SIGSTOP');
  const { handled } = await subscribe('refunds');
  await publishToEach('refunds');
  await until('both events are handled', () => handled.length === 2);
  expect(handled.toSorted()).toEqual(['refunds/0/0', 'refunds/1/0']);
}, 45_000);
