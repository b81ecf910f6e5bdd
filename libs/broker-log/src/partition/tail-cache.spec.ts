import { setFlagsFromString } from 'node:v8';
import { runInNewContext } from 'node:vm';
import { describe, expect, it } from '@jest/globals';
import type { Epoch, Offset } from '@trunkline/kernel';
import { RecordBatch } from '@trunkline/kafka-records';
import { batchOf } from '@trunkline/test-support';
import { TailBudget, TailCache } from './tail-cache.js';

function fill(cache: TailCache, from: number, count: number, bytes = 100): number {
  let size = 0;
  for (let at = from; at < from + count; at++) {
    const batch = batchOf([{ value: new Uint8Array(bytes).fill(at) }]);
    batch.assign(at as Offset, 0 as Epoch);
    const { start, end } = cache.add(batch);
    size = end - start;
  }
  return size;
}

describe('the tail cache', () => {
  it('returns consecutive small batches as one chunk, without copying', () => {
    const cache = new TailCache(1e6, new TailBudget(1e6));
    const size = fill(cache, 0, 20);
    const first = cache.read(0, 20, 1e6, true)!;
    expect([first.chunks.length, first.sizeBytes, first.nextOffset]).toEqual([1, 20 * size, 20]);
    const again = cache.read(3, 20, 1e6, true)!;
    expect(again.chunks[0]!.buffer).toBe(first.chunks[0]!.buffer);
    expect(RecordBatch.parse(again.chunks[0]!).baseOffset).toBe(3);
  });

  it('keeps large batches without copying them', () => {
    const cache = new TailCache(1e6, new TailBudget(1e6));
    const batch = batchOf([{ value: new Uint8Array(9000) }]);
    expect(cache.add(batch)).toMatchObject({ chunk: batch.bytes, start: 0, end: batch.sizeBytes });
    expect(cache.read(0, 1, 1e6, true)!.chunks[0]).toBe(batch.bytes);
  });

  it('stops before bytesMax, but returns one batch if atLeastOne is set', () => {
    const cache = new TailCache(1e6, new TailBudget(1e6));
    const size = fill(cache, 0, 10);
    expect(cache.read(0, 10, 3 * size, true)).toMatchObject({ sizeBytes: 3 * size, nextOffset: 3 });
    expect(cache.read(4, 10, 3 * size - 1, false)).toMatchObject({ sizeBytes: 2 * size, nextOffset: 6 });
    expect(cache.read(4, 10, 1, true)).toMatchObject({ sizeBytes: size, nextOffset: 5 });
    expect(cache.read(4, 10, 1, false)).toMatchObject({ chunks: [], sizeBytes: 0, nextOffset: 4 });
    expect(cache.read(4, 6, 1e6, true)).toMatchObject({ nextOffset: 6 });
  });

  it('releases the memory of evicted batches', async () => {
    const cache = new TailCache(25_000, new TailBudget(1e6));
    const memories = Array.from({ length: 50 }, () => {
      return new WeakRef(cache.add(batchOf([{ value: new Uint8Array(10_000) }])).chunk.buffer);
    });
    await new Promise(setImmediate); // A WeakRef keeps its target until the end of the tick.
    setFlagsFromString('--expose-gc');
    (runInNewContext('gc') as () => void)();
    expect(memories.filter((memory) => memory.deref() !== undefined).length).toBe(2);
    expect(cache.sizeBytes).toBeGreaterThan(20_000);
  });

  it('copies the oldest batches out of larger buffers, so that all caches together retain only their budget', () => {
    const budget = new TailBudget(240_000);
    const caches = [new TailCache(1e6, budget), new TailCache(1e6, budget)];
    const sent = Array.from({ length: 20 }, (_, at) => {
      const { bytes } = batchOf([{ value: new Uint8Array(5_000).fill(at) }]);
      const networkBuffer = new Uint8Array(40_000);
      networkBuffer.set(bytes, 100);
      const batch = RecordBatch.parse(networkBuffer, 100);
      batch.assign(at as Offset, 0 as Epoch);
      for (const cache of caches) cache.add(batch);
      return batch.bytes;
    });
    for (const cache of caches) {
      const { chunks } = cache.read(0, 20, 1e6, true)!;
      expect(Buffer.concat(chunks).equals(Buffer.concat(sent))).toBe(true);
      expect(chunks.flatMap(({ buffer }, at) => (buffer === sent[at]!.buffer ? [at] : []))).toEqual([
        14, 15, 16, 17, 18, 19,
      ]);
    }
    caches[0]!.shrinkTo(0);
    expect(budget.pinned.sizeBytes).toBe(240_000);
    caches[1]!.clear();
    expect(budget.pinned.sizeBytes).toBe(0);
  });

  it.each([
    ['has left', 20, 14],
    ['never used', 0, 16],
  ])("copies a quiet log's batches early out of buffers that a busy log %s", (_, busyCount, firstPinned) => {
    const budget = new TailBudget(4e6);
    const [quiet, busy] = [new TailCache(1e6, budget), new TailCache(250_000, budget)];
    const sent = Array.from({ length: 20 }, (_, at) => {
      const networkBuffer = new Uint8Array(250_000);
      const receive = (cache: TailCache, size: number, position: number) => {
        networkBuffer.set(batchOf([{ value: new Uint8Array(size).fill(at) }]).bytes, position);
        const batch = RecordBatch.parse(networkBuffer, position);
        batch.assign(at as Offset, 0 as Epoch);
        cache.add(batch);
        return batch.bytes;
      };
      if (at < busyCount) receive(busy, 100_000, 10_000);
      return receive(quiet, 5_000, 0);
    });
    const { chunks } = quiet.read(0, 20, 1e6, true)!;
    expect(Buffer.concat(chunks).equals(Buffer.concat(sent))).toBe(true);
    const pinned = chunks.flatMap(({ buffer }, at) => (buffer === sent[at]!.buffer ? [at] : []));
    expect(pinned).toEqual([...sent.keys()].slice(firstPinned));
    for (const cache of [quiet, busy]) cache.clear();
    expect(budget.pinned.sizeBytes).toBe(0);
  });

  it('evicts the oldest batches above its limit', () => {
    const cache = new TailCache(1000, new TailBudget(1e6));
    fill(cache, 0, 300);
    expect(cache.sizeBytes).toBeLessThanOrEqual(1000);
    expect(cache.read(0, 300, 1e6, true)).toBeUndefined();
    expect(cache.read(cache.startOffset!, 300, 1e6, true)!.nextOffset).toBe(300);
  });

  it('shares a budget with other caches, and those filled first evict first', () => {
    const budget = new TailBudget(10_000);
    const caches = [1, 2, 3].map(() => new TailCache(1e6, budget));
    fill(caches[0]!, 0, 40);
    fill(caches[1]!, 0, 40);
    fill(caches[2]!, 0, 40);
    expect(budget.usedBytes).toBeLessThanOrEqual(10_000);
    expect(budget.usedBytes).toBe(caches.reduce((sum, { sizeBytes }) => sum + sizeBytes, 0));
    for (const cache of caches) cache.clear();
    expect(budget.usedBytes).toBe(0);
  });

  it('never returns truncated batches', () => {
    const cache = new TailCache(1e6, new TailBudget(1e6));
    fill(cache, 0, 10);
    cache.truncateTo(5);
    expect(cache.read(4, 10, 1e6, true)!.nextOffset).toBe(5);
    fill(cache, 5, 5, 50);
    expect(cache.read(5, 10, 1e6, true)!.nextOffset).toBe(10);
  });
});
