import { describe, expect, it } from '@jest/globals';
import { GCProfiler, setFlagsFromString } from 'node:v8';
import { runInNewContext } from 'node:vm';
import { InFlight, InFlightMap, type Placed } from './in-flight.js';

/** A seeded generator of non-negative integers. */
function numbers(seed: number): () => number {
  let state = seed;
  return () => (state = (Math.imul(state, 1_103_515_245) + 12_345) & 0x7fffffff) >>> 8;
}

describe('InFlight', () => {
  it('behaves like a Set', () => {
    const next = numbers(7);
    const all = Array.from({ length: 100 }, (_, id) => ({ id, place: undefined as number | undefined }));
    const [ours, set] = [new InFlight<(typeof all)[0]>(), new Set<(typeof all)[0]>()];
    for (let step = 0; step < 2_000; step++) {
      const item = all[next() % all.length]!;
      if (next() % 2 === 0 && !set.has(item)) {
        ours.add(item);
        set.add(item);
      } else {
        ours.delete(item);
        set.delete(item);
      }
      expect(ours.size).toBe(set.size);
    }
    expect(new Set(ours)).toEqual(set);
  });

  it('allows deletion during iteration', () => {
    const all = Array.from({ length: 5 }, () => ({ place: undefined }));
    const ours = new InFlight();
    for (const item of all) ours.add(item);
    let seen = 0;
    for (const _ of ours) for (const item of all) if (seen++ === 0) ours.delete(item);
    expect(seen).toBe(25);
    expect(ours.size).toBe(4);
  });
});

describe('InFlightMap', () => {
  it.each([
    ['texts', (id: number): string | number => `a1b2c3-${id}`],
    ['numbers', (id: number): string | number => id * 16],
    ['negative numbers', (id: number): string | number => -id],
  ])('behaves like a Map, including its order, with %s as keys', (_, keyOf) => {
    const next = numbers(11);
    const [ours, map] = [new InFlightMap<string | number, number>(), new Map<string | number, number>()];
    for (let step = 0; step < 3_000; step++) {
      const key = keyOf(next() % 200);
      if (next() % 5 < 3) {
        ours.set(key, step);
        map.set(key, step);
      } else expect(ours.delete(key)).toBe(map.delete(key));
      expect([ours.size, ours.get(key), ours.has(key)]).toEqual([map.size, map.get(key), map.has(key)]);
    }
    expect(ours.values()).toEqual([...map.values()]);
    ours.clear();
    expect([ours.size, ours.values()]).toEqual([0, []]);
  });
});

describe('deleted entries', () => {
  setFlagsFromString('--expose-gc');
  // With pretenuring, V8 would allocate objects directly in the old generation once earlier ones have survived.
  setFlagsFromString('--no-allocation-site-pretenuring');
  const collect = runInNewContext('gc') as (options?: { type: 'minor' }) => void;

  /**
   * Returns the MB of heap that survive minor collections after many entries passed through an old-generation
   * collection. A major collection can start at any time and would free them all, so it makes the count start again.
   */
  function retainedMb(add: (id: number) => void, remove: (id: number) => void): number {
    for (let id = 0; id < 8; id++) add(id);
    for (let time = 0; time < 3; time++) collect();
    const profiler = new GCProfiler();
    profiler.start();
    const before = process.memoryUsage().heapUsed;
    for (let id = 8; id < 50_000; id++) {
      add(id);
      remove(id - 8);
      if (id % 5_000 === 0) collect({ type: 'minor' });
    }
    collect({ type: 'minor' });
    const grownMb = (process.memoryUsage().heapUsed - before) / 1e6;
    const isDisturbed = profiler.stop().statistics.some(({ gcType }) => gcType === 'MarkSweepCompact');
    return isDisturbed ? retainedMb(add, remove) : grownMb;
  }

  const payload = (): Placed & { numbers: number[] } => ({
    place: undefined,
    numbers: Array.from({ length: 32 }, (_, at) => at + 0.5),
  });

  it('are freed by a minor collection, unlike those of a Map', () => {
    const ours = new InFlightMap<number, object>();
    const withOurs = retainedMb(
      (id) => ours.set(id, payload()),
      (id) => ours.delete(id),
    );
    const all = new InFlight();
    const latest: Placed[] = [];
    const withAll = retainedMb(
      (id) => all.add((latest[id % 16] = payload())),
      (id) => all.delete(latest[id % 16]!),
    );
    const map = new Map<number, object>();
    const withMap = retainedMb(
      (id) => map.set(id, payload()),
      (id) => map.delete(id),
    );
    // If this assertion fails, V8 has improved and a plain Map is good enough.
    expect(withMap).toBeGreaterThan(5);
    expect(Math.max(withOurs, withAll)).toBeLessThan(1);
  });
});
