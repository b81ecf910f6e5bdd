import { describe, expect, it } from '@jest/globals';
import { nodeRandom } from '@trunkline/platform';
import { ManualClock } from '@trunkline/test-support';
import { RetryLater } from '../../../core/errors/error.js';
import type { Exchange, Next } from '../../../core/interceptor.js';
import type { Message } from '../../../core/messages/message.js';
import { keyText } from '../../../core/messages/key-text.js';
import { idempotent } from './idempotent.js';
import { MemoryDedupeStore } from './memory-dedupe-store.js';

function exchange(headers: Record<string, string>, position: Partial<Message> = {}): Exchange {
  const message = { ...position, header: (name: string) => headers[name] } as Message;
  return { kind: 'work', channel: 'q', payload: 0, message, signal: new AbortController().signal };
}

function setUp(handler: Next, maxKeys?: number) {
  const clock = new ManualClock();
  const store = new MemoryDedupeStore(clock, maxKeys);
  return { clock, store, run: idempotent({ ttlMs: 1_000, store }, 'work q')(handler) };
}

describe('an idempotent handler', () => {
  it('handles only one of several messages with the same id within ttlMs', async () => {
    let runs = 0;
    const { clock, run } = setUp(async () => void runs++);
    for (const header of ['tl-dedupe-id', 'tl-dedupe-id', 'ce_id']) await run(exchange({ [header]: 'one' }));
    expect(runs).toBe(1);
    await run(exchange({ ce_id: 'two' }));
    await run(exchange({}));
    await run(exchange({}));
    expect(runs).toBe(4);
    clock.advance(1_000);
    await run(exchange({ ce_id: 'one' }));
    expect(runs).toBe(5);
  });

  it('keeps binary message keys apart in a store that writes its keys as UTF-8', async () => {
    const claimed = new Set<string>();
    const store = new MemoryDedupeStore(new ManualClock());
    store.claim = (key) => (claimed.add(Buffer.from(key).toString()), Promise.resolve('new'));
    const run = idempotent({ ttlMs: 1_000, store, key: (message) => message.key! }, 'work q')(async () => {});
    for (const byte of [0x80, 0x81]) await run(exchange({}, { key: keyText(Uint8Array.of(byte)) }));
    await run(exchange({}, { key: '💩' }));
    expect([...claimed]).toEqual(['q/\ufffd80', 'q/\ufffd81', 'q/💩']);
  });

  it('lets a message run again when its handler failed', async () => {
    let runs = 0;
    const { run } = setUp(async () => {
      if (++runs === 1) throw new Error('not yet');
    });
    await expect(run(exchange({ ce_id: 'one' }))).rejects.toThrow('not yet');
    await run(exchange({ ce_id: 'one' }));
    await run(exchange({ ce_id: 'one' }));
    expect(runs).toBe(2);
  });

  it('postpones a message while its duplicate is running', async () => {
    let finish = (): void => {};
    const { run } = setUp(() => new Promise<void>((resolve) => (finish = resolve)));
    const first = run(exchange({ ce_id: 'one' }));
    await Promise.resolve();
    await expect(run(exchange({ ce_id: 'one' }))).rejects.toBeInstanceOf(RetryLater);
    finish();
    await first;
    await expect(run(exchange({ ce_id: 'one' }))).resolves.toBeUndefined();
  });

  it('distinguishes events with the same id by their source', async () => {
    let runs = 0;
    const { run } = setUp(async () => void runs++);
    for (const source of ['/a', '/b', '/a', '/b']) await run(exchange({ ce_id: '1', ce_source: source }));
    expect(runs).toBe(2);
  });

  it('still skips an event whose id was stored without its source', async () => {
    let runs = 0;
    const { store, run } = setUp(async () => void runs++);
    store.claim('q/1', 1_000);
    await expect(run(exchange({ ce_id: '1', ce_source: '/a' }))).rejects.toBeInstanceOf(RetryLater);
    store.done('q/1', 1_000);
    await run(exchange({ ce_id: '1', ce_source: '/a' }));
    expect(runs).toBe(0);
  });

  it('stores the ids of the bus without their source, as earlier releases read them', async () => {
    const { store, run } = setUp(async () => {});
    const id = `${nodeRandom.uuid()}.7`;
    await run(exchange({ ce_id: id, ce_source: '/shop' }));
    expect(store.claim(`q/${id}`, 1_000)).toBe('done');
  });

  it('does not mistake the event of a re-created topic for the one that had its position', async () => {
    const seen: number[] = [];
    const { run } = setUp(async ({ message }) => void seen.push(message.timestampMs));
    for (const timestampMs of [5, 5, 9])
      await run(exchange({}, { channel: 'q', partition: 0, offset: 0, timestampMs }));
    expect(seen).toEqual([5, 9]);
  });

  it('treats an empty source as none, and still reads the keys that were stored with one', async () => {
    const seen: unknown[] = [];
    const { store, run } = setUp(async ({ message }) => void seen.push(message.header('ce_id')));
    store.done('q ["","old"]', 1_000);
    for (const id of ['old', 'new']) await run(exchange({ ce_id: id, ce_source: '' }));
    await run(exchange({ ce_id: 'new' }));
    expect(seen).toEqual(['new']);
  });

  it('holds a bounded number of keys', () => {
    const { store } = setUp(async () => {}, 2);
    for (const key of ['a', 'b', 'c']) store.claim(key, 1_000);
    expect([store.claim('b', 1_000), store.claim('c', 1_000), store.claim('a', 1_000)]).toEqual([
      'running',
      'running',
      'new',
    ]);
  });
});
