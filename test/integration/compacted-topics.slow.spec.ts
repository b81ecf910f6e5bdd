import { afterAll, beforeAll, expect, it } from '@jest/globals';
import { type Bus, type Topic, queue, text, topic } from '@trunkline/bus';
import { readHistory } from '@trunkline/bus/engine';
import { fromUtf8 } from '@trunkline/kernel';
import { nodeClock } from '@trunkline/platform';
import { until } from '@trunkline/test-support';
import { EmbeddedFixture } from './embedded-fixture.js';

const EAGER = {
  'cleanup.policy': 'compact',
  'segment.ms': '20',
  'max.compaction.lag.ms': '20',
  'delete.retention.ms': '0',
};

let fixture: EmbeddedFixture;
let writer: Bus;
beforeAll(async () => {
  fixture = await EmbeddedFixture.start({ 'log.cleaner.backoff.ms': '20' });
  const names = ['prices', 'racing', 'trunkline.pauses'];
  (await fixture.admin.topics.create(names.map((name) => ({ name, partitions: 1, configs: EAGER })))).check();
  writer = fixture.bus('writer');
  await writer.start();
});
afterAll(() => fixture.close());

async function compactedTo(name: string, count: number): Promise<void> {
  const stored = async (): Promise<number> => {
    let found = 0;
    for await (const _ of writer.history(topic(name, text(), { tombstones: true }) as Topic<string | null, never>))
      found += 1;
    return found;
  };
  await until(`${name} has ${count} records`, async () => (await stored()) <= count, 20_000);
}

it('a new topic keeps its tombstones for a week', async () => {
  await writer.publish(topic('users', text(), { compact: true, tombstones: true }), null, { key: 'ada' });
  const resource = { type: 'topic', name: 'users' } as const;
  const configs = (await fixture.admin.configs.describe([resource])).value(resource);
  expect(configs.get('delete.retention.ms')?.value).toBe('604800000');
});

it('a table and a group read a log whose values and tombstones were removed', async () => {
  const Prices = topic('prices', text(), { compact: true, tombstones: true });
  await writer.publish(Prices, 'gone', { key: 'milk' });
  await Promise.all(
    Array.from({ length: 300 }, (_, step) => writer.publish(Prices, `${step}`, { key: `item-${step % 2}` })),
  );
  await writer.publish(Prices, null, { key: 'milk' });
  await writer.publish(Prices, 'last', { key: 'tea' });
  await compactedTo('prices', 3);
  const bus = fixture.bus();
  const table = bus.table(Prices);
  const seen: unknown[] = [];
  bus.subscribe(Prices, (price) => void seen.push(price), { order: 'partition', from: 'earliest' });
  await bus.start();
  await table.ready();
  expect(Object.fromEntries(table)).toEqual({ 'item-0': '298', 'item-1': '299', tea: 'last' });
  await until('the group has read it', () => seen.includes('last'));
  expect(seen).toEqual(['298', '299', 'last']);
  expect([bus.health().status, fixture.logged]).toEqual(['up', []]);
});

it('a read that catches up has a key that is rewritten and compacted meanwhile', async () => {
  const Racing = topic('racing', text(), { compact: true });
  const padding = 'x'.repeat(1_000);
  await Promise.all(Array.from({ length: 5_000 }, (_, key) => writer.publish(Racing, padding, { key: `${key}` })));
  await writer.publish(Racing, 'old', { key: 'late' });
  const engine = fixture.broker.engine();
  await engine.start();
  const values = new Map<string, string>();
  for await (const { key, value } of readHistory({ engine, clock: nodeClock }, 'racing', { catchUp: true })) {
    values.set(fromUtf8(key!), fromUtf8(value!));
    if (values.size > 1) continue;
    await writer.publish(Racing, 'new', { key: 'late' });
    await compactedTo('racing', 5_001);
  }
  await engine.close();
  expect(values.get('late')).toBe('new');
});

it('a paused group stays paused, and a resumed one runs', async () => {
  const [Held, Resumed] = [queue('held', text()), queue('resumed', text())];
  for (const jobs of [Resumed, Held]) {
    await writer.group(jobs).pause();
    await writer.group(jobs).resume();
  }
  await writer.group(Held).pause();
  await compactedTo('trunkline.pauses', 1);
  const bus = fixture.bus();
  const handlers = [bus.work(Held, () => {}), bus.work(Resumed, () => {})];
  await bus.start();
  expect(handlers.map((handler) => handler.health().state)).toEqual(['paused', 'running']);
});
