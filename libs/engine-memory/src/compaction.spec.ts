import { expect, it } from '@jest/globals';
import { type HistoryMode, readHistory } from '@trunkline/bus/engine';
import { fromUtf8, utf8 } from '@trunkline/kernel';
import { ManualClock, until } from '@trunkline/test-support';
import { MemoryEngine } from './engine.js';
import { MemoryStore, type StoreOptions } from './store.js';

async function setUp(store: StoreOptions = {}) {
  const clock = new ManualClock();
  const engine = new MemoryEngine({ clock, store: new MemoryStore({ partitions: 1, ...store }) });
  await engine.start();
  await engine.ensure([{ channel: 'c', compact: true }]);
  const write = (key: string, ...values: (string | null)[]) =>
    engine.publish(
      values.map((value) => ({
        channel: 'c',
        key: utf8(key),
        value: value === null ? null : utf8(value),
        headers: new Map(),
      })),
    );
  const stored = async (mode: Omit<HistoryMode, 'kind'> = {}) => {
    const found: string[] = [];
    for await (const { key, value } of readHistory({ engine, clock }, 'c', mode))
      found.push(`${fromUtf8(key!)}=${value && fromUtf8(value)}`);
    return found;
  };
  return { engine, write, stored };
}

const numbers = (count: number): string[] => Array.from({ length: count }, (_, index) => String(index));

it('keeps the latest value of each key, however often other keys change', async () => {
  const { write, stored } = await setUp({ maxMessages: 10 });
  await write('tea', 'green');
  await write('milk', 'whole', null);
  await write('coffee', ...numbers(100));
  const found = await stored({ catchUp: true });
  expect([found[0], found.at(-1)]).toEqual(['tea=green', 'coffee=99']);
  expect(found.length).toBeLessThanOrEqual(12);
  expect(found.filter((entry) => entry.startsWith('milk'))).toEqual([]);
  expect(await stored({ until: { offset: 50 } })).toEqual(['tea=green']);
});

it('removes old values only after a subscriber has read them', async () => {
  const { engine, write, stored } = await setUp();
  let received = 0;
  const options = {
    channels: ['c'],
    mode: { kind: 'broadcast' },
    order: 'key',
    concurrency: 1,
    from: 'latest',
  } as const;
  await engine.subscribe(options, async () => void (received += 1));
  for (let round = 1; round <= 4; round++) {
    await write('tea', ...numbers(1_100));
    await until('it has every message', () => received === round * 1_100);
  }
  expect((await stored()).length).toBeLessThan(3_000);
});

it('rejects a new key when it is full, instead of dropping another', async () => {
  const { write, stored } = await setUp({ maxMessages: 2 });
  await write('tea', '1');
  await write('milk', '1', '2');
  await expect(write('coffee', '1')).rejects.toThrow('partition 0 is full with the latest values of its keys');
  await write('milk', null);
  await write('coffee', '1');
  expect(await stored()).toEqual(['tea=1', 'coffee=1']);
});
