import { describe, expect, it } from '@jest/globals';
import { type Delivery, PublishFailed, RedeliverAfter } from '@trunkline/bus/engine';
import { ManualClock } from '@trunkline/test-support';
import { MemoryEngine } from './engine.js';
import { MemoryStore, type StoreOptions } from './store.js';

const utf8 = (text: string): Uint8Array => new TextEncoder().encode(text);
const message = (channel: string, value: string) => ({
  channel,
  value: utf8(value),
  headers: new Map<string, Uint8Array>(),
});
const text = ({ value }: Delivery): string => new TextDecoder().decode(value ?? new Uint8Array());

async function tick(): Promise<void> {
  await new Promise((resolve) => setImmediate(resolve));
}

async function setUp(store: StoreOptions = {}) {
  const clock = new ManualClock();
  const engine = new MemoryEngine({ clock, store: new MemoryStore({ partitions: 1, ...store }) });
  await engine.start();
  await engine.ensure([{ channel: 'c' }]);
  const read = async (deliver: (delivery: Delivery) => Promise<void>) => {
    const mode = { kind: 'group', group: 'g' } as const;
    return await engine.subscribe({ channels: ['c'], mode, order: 'key', concurrency: 4, from: 'earliest' }, deliver);
  };
  return { clock, engine, read };
}

describe('the memory engine', () => {
  it('keeps a bounded number of messages, the newest', async () => {
    const { engine, read } = await setUp({ maxMessages: 3_000 });
    for (let at = 0; at < 10_000; at += 100) {
      await engine.publish(Array.from({ length: 100 }, (_, index) => message('c', String(at + index))));
    }
    const seen: Delivery[] = [];
    await read(async (delivery) => void seen.push(delivery));
    while (seen.length < 3_000) await tick();
    await tick();
    expect(seen.map(text)).toEqual(Array.from({ length: 3_000 }, (_, index) => String(7_000 + index)));
    expect(seen[0]?.offset).toBe(7_000);
  });

  it('keeps a bounded number of bytes, but always the last message', async () => {
    const { engine, read } = await setUp({ maxBytes: 10 });
    for (const value of ['aaaa', 'bbbb', 'cccc', 'dddddddddddddddd']) await engine.publish([message('c', value)]);
    const seen: string[] = [];
    await read(async (delivery) => void seen.push(text(delivery)));
    await tick();
    expect(seen).toEqual(['dddddddddddddddd']);
  });

  it('never drops an unfinished job, and rejects new ones while the partition is full', async () => {
    const { engine, read } = await setUp({ maxMessages: 3 });
    await engine.ensure([{ channel: 'c', isWork: true }]);
    for (const value of ['1', '2', '3']) await engine.publish([message('c', value)]);
    await expect(engine.publish([message('c', '4')])).rejects.toThrow(
      /^\[OVERLOADED\] .*c: partition 0 is full with 3 unfinished jobs; start a worker, or raise maxMessages or maxBytes of the store$/,
    );
    const seen: string[] = [];
    await read(async (delivery) => void seen.push(text(delivery)));
    while (seen.length < 3) await tick();
    await tick();
    await engine.publish([message('c', '5')]);
    while (seen.length < 4) await tick();
    expect(seen).toEqual(['1', '2', '3', '5']);
  });

  it('uses the given clock', async () => {
    const { engine, clock, read } = await setUp();
    const attempts: [number, number][] = [];
    await read(async ({ attempt }) => {
      attempts.push([attempt, clock.monotonicMs()]);
      if (attempt === 1) throw new RedeliverAfter(3_600_000);
    });
    const startMs = clock.monotonicMs();
    await engine.publish([message('c', 'x')]);
    await tick();
    clock.advance(3_599_999);
    await tick();
    expect(attempts).toHaveLength(1);
    clock.advance(1);
    await tick();
    expect(attempts).toEqual([
      [1, startMs],
      [2, startMs + 3_600_000],
    ]);
  });

  it.each([
    ['Uint8Array', () => Uint8Array.from(utf8('before'))],
    ['Buffer', () => Buffer.from('before')],
  ])('copies a %s, so the sender may reuse it, and keeps its class', async (_, create) => {
    const { engine, read } = await setUp();
    const bytes = create();
    await engine.publish([{ channel: 'c', key: bytes, value: bytes, headers: new Map([['name', bytes]]) }]);
    bytes.fill(0);
    const seen: unknown[] = [];
    await read(async ({ key, value, headers }) => void seen.push({ key, value, header: headers.get('name') }));
    await tick();
    expect(seen).toStrictEqual([{ key: create(), value: create(), header: create() }]);
  });

  it('reports which messages it rejected, and stores the others', async () => {
    const { engine, read } = await setUp();
    const sent = engine.publish([message('c', 'a'), message('nowhere', 'b'), message('c', 'c')]);
    const reason: unknown = await sent.catch((error: unknown) => error);
    expect(reason).toBeInstanceOf(PublishFailed);
    expect([...(reason as PublishFailed).failed.keys()]).toEqual([1]);
    const seen: string[] = [];
    await read(async (delivery) => void seen.push(text(delivery)));
    await tick();
    expect(seen).toEqual(['a', 'c']);
  });

  it('moves a partition to another member only after its handlers have finished', async () => {
    const { engine, read } = await setUp({ partitions: 2 });
    let finish = (): void => {};
    const first: string[] = [];
    await read(async (delivery) => {
      first.push(text(delivery));
      if (text(delivery) === 'one') await new Promise<void>((resolve) => (finish = resolve));
    });
    await engine.publish([{ ...message('c', 'one'), partition: 1 }]);
    await tick();
    const second: string[] = [];
    await read(async (delivery) => void second.push(text(delivery)));
    await engine.publish([{ ...message('c', 'two'), partition: 1 }]);
    await tick();
    expect([first, second]).toEqual([['one', 'two'], []]);
    finish();
    await tick();
    await engine.publish([{ ...message('c', 'three'), partition: 1 }]);
    await tick();
    expect([first, second]).toEqual([['one', 'two'], ['three']]);
  });
});
