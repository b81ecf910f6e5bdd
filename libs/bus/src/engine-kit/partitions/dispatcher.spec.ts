import { describe, expect, it } from '@jest/globals';
import { ManualClock } from '@trunkline/test-support';
import * as fc from 'fast-check';
import { RedeliverAfter } from '../../core/errors/engine-errors.js';
import type { Delivery } from '../../core/engine.js';
import { type AssignedPartition, type DispatcherOptions, PartitionDispatcher } from './dispatcher.js';

/** A running delivery that the test settles. */
interface Running {
  readonly delivery: Delivery;
  readonly acknowledge: () => void;
  readonly reject: (reason?: unknown) => void;
}

const NO_HEADERS = new Map<string, Uint8Array>();

function delivery(offset: number, key: string | null = null, partition = 0, bytes = 1): Delivery {
  return {
    channel: 'c',
    partition,
    offset,
    key: key === null ? null : new TextEncoder().encode(key),
    value: new Uint8Array(bytes),
    headers: NO_HEADERS,
    timestampMs: 0,
    attempt: 1,
  };
}

async function nextTick(): Promise<void> {
  await new Promise((resolve) => setImmediate(resolve));
}

function setUp(options: Partial<DispatcherOptions> = {}) {
  const clock = new ManualClock();
  const running: Running[] = [];
  const emitted: string[] = [];
  const record = (what: string) => (partition: AssignedPartition) =>
    void emitted.push(`${what} ${partition.partition}${what === 'moved' ? ` to ${partition.position}` : ''}`);
  const dispatcher = new PartitionDispatcher({
    order: 'key',
    concurrency: 4,
    clock,
    deliver: (given) =>
      new Promise((resolve, reject) => {
        const settle = (): void => void running.splice(running.indexOf(entry), 1);
        const entry: Running = {
          delivery: given,
          acknowledge: () => (settle(), resolve()),
          reject: (reason = new Error('no')) => (settle(), reject(reason as Error)),
        };
        running.push(entry);
      }),
    events: { full: record('full'), ready: record('ready'), moved: record('moved'), lost: record('lost') },
    ...options,
  });
  const offsets = (): number[] => running.map((entry) => entry.delivery.offset);
  const at = (offset: number): Running => {
    const found = running.find((entry) => entry.delivery.offset === offset);
    if (found === undefined) throw new Error(`offset ${offset} is not running`);
    return found;
  };
  return { clock, running, emitted, dispatcher, offsets, at };
}

describe('a partition dispatcher', () => {
  it('runs messages with the same key one at a time, and others concurrently', async () => {
    const { dispatcher, offsets, at } = setUp();
    const partition = dispatcher.assign('c', 0, 0);
    for (const [offset, key] of ['a', 'a', 'b', null].entries()) partition.offer(delivery(offset, key));
    expect(offsets()).toEqual([0, 2, 3]);
    at(0).acknowledge();
    await nextTick();
    expect(offsets()).toEqual([2, 3, 1]);
  });

  it('starts messages in offset order, up to its concurrency', async () => {
    const { dispatcher, offsets, at } = setUp({ concurrency: 2, order: 'none' });
    const partition = dispatcher.assign('c', 0, 0);
    for (let offset = 0; offset < 5; offset++) partition.offer(delivery(offset, 'same'));
    expect(offsets()).toEqual([0, 1]);
    at(1).acknowledge();
    await nextTick();
    expect(offsets()).toEqual([0, 2]);
    expect(dispatcher.inFlight).toBe(2);
  });

  it('runs each partition serially in the order partition, and two partitions concurrently', () => {
    const { dispatcher, running } = setUp({ order: 'partition' });
    for (const index of [0, 1]) {
      const partition = dispatcher.assign('c', index, 0);
      partition.offer(delivery(0, 'a', index));
      partition.offer(delivery(1, 'b', index));
    }
    expect(running.map((entry) => [entry.delivery.partition, entry.delivery.offset])).toEqual([
      [0, 0],
      [1, 0],
    ]);
  });

  it('commits no further than the first unfinished message', async () => {
    const { dispatcher, at, emitted } = setUp();
    const partition = dispatcher.assign('c', 0, 10);
    for (const offset of [10, 11, 13]) partition.offer(delivery(offset));
    at(11).acknowledge();
    at(13).acknowledge();
    await nextTick();
    expect(partition.position).toBe(10);
    at(10).acknowledge();
    await nextTick();
    expect(partition.position).toBe(14);
    expect(emitted).toEqual(['moved 0 to 14']);
  });

  it('advances its position past offsets without a message', () => {
    const { dispatcher, emitted } = setUp();
    const partition = dispatcher.assign('c', 0, 5);
    partition.advance(9);
    expect(partition.position).toBe(9);
    partition.offer(delivery(9));
    partition.advance(20);
    expect(partition.position).toBe(9);
    expect(emitted).toEqual(['moved 0 to 9']);
  });

  it('redelivers a rejected message after the requested delay, without blocking other keys', async () => {
    const { dispatcher, clock, offsets, at } = setUp({ concurrency: 1 });
    const partition = dispatcher.assign('c', 0, 0);
    for (const [offset, key] of ['a', 'a', 'b'].entries()) partition.offer(delivery(offset, key));
    at(0).reject(new RedeliverAfter(5_000));
    await nextTick();
    expect(offsets()).toEqual([2]); // Its key is blocked, but its concurrency slot is free.
    at(2).acknowledge();
    await nextTick();
    clock.advance(4_999);
    expect(offsets()).toEqual([]);
    clock.advance(1);
    expect(offsets()).toEqual([0]);
    expect(at(0).delivery.attempt).toBe(2);
    at(0).acknowledge();
    await nextTick();
    expect(offsets()).toEqual([1]);
    expect(partition.position).toBe(1);
  });

  it('passes localState to the next attempt, but not to another assignment', async () => {
    const { dispatcher, clock, running } = setUp();
    const memories = (): unknown[] => running.map((entry) => entry.delivery.localState);
    const partition = dispatcher.assign('c', 0, 0);
    partition.offer(delivery(0));
    running[0]!.reject(new RedeliverAfter(10, { localState: 'failed once' }));
    await nextTick();
    clock.advance(10);
    expect(memories()).toEqual(['failed once']);
    const late = running[0]!; // Still running when its partition is revoked and assigned again.
    partition.revoke();
    dispatcher.assign('c', 0, 0).offer(delivery(0));
    late.reject(new RedeliverAfter(10, { localState: 'failed twice' }));
    await nextTick();
    expect(memories()).toEqual([undefined]);
    running[0]!.reject(new Error('unexpected error'));
    await nextTick();
    clock.advance(60_000);
    expect(memories()).toEqual([undefined]);
  });

  it('doubles its own backoff up to a limit if no delay is requested', async () => {
    const { dispatcher, clock, offsets, at } = setUp({ redeliverFirstMs: 100, redeliverMaxMs: 300 });
    const partition = dispatcher.assign('c', 0, 0);
    partition.offer(delivery(0));
    for (const delayMs of [100, 200, 300, 300]) {
      at(0).reject();
      await nextTick();
      clock.advance(delayMs - 1);
      expect(offsets()).toEqual([]);
      clock.advance(1);
      expect(offsets()).toEqual([0]);
    }
  });

  it('pauses fetching when the look-ahead is full, and resumes at half', async () => {
    const { dispatcher, emitted, at, offsets } = setUp({ concurrency: 8, lookAheadMax: 4, order: 'none' });
    const partition = dispatcher.assign('c', 0, 0);
    for (let offset = 0; offset < 4; offset++) partition.offer(delivery(offset));
    expect(emitted).toEqual(['full 0']);
    expect(partition.full).toBe(true);
    at(3).acknowledge();
    at(2).acknowledge();
    await nextTick();
    expect(emitted).toEqual(['full 0']);
    at(1).acknowledge();
    await nextTick();
    expect(emitted).toEqual(['full 0', 'ready 0']); // Finished messages do not count.
    expect(offsets()).toEqual([0]);
  });

  it('divides its byte limit among its partitions', () => {
    const { dispatcher, emitted } = setUp({ lookAheadBytesMax: 100 });
    const first = dispatcher.assign('c', 0, 0);
    dispatcher.assign('c', 1, 0);
    first.offer(delivery(0, null, 0, 49));
    expect(emitted).toEqual([]);
    first.offer(delivery(1, null, 0, 1));
    expect(emitted).toEqual(['full 0']);
  });

  it('starts nothing while it is paused', () => {
    const { dispatcher, offsets } = setUp();
    const partition = dispatcher.assign('c', 0, 0);
    dispatcher.pause();
    partition.offer(delivery(0));
    expect(offsets()).toEqual([]);
    dispatcher.resume();
    expect(offsets()).toEqual([0]);
  });

  it('ignores late results of a revoked partition, and does not wait for them', async () => {
    const { dispatcher, offsets, at, emitted } = setUp({ concurrency: 1 });
    const revoked = dispatcher.assign('c', 0, 0);
    revoked.offer(delivery(0));
    revoked.offer(delivery(1));
    const late = at(0);
    const released = revoked.release(1_000);
    revoked.revoke();
    expect(await released).toBe(0);
    const kept = dispatcher.assign('c', 1, 0);
    kept.offer(delivery(0, null, 1));
    expect(dispatcher.inFlight).toBe(1); // The revoked delivery is still running.
    late.acknowledge();
    await nextTick();
    expect(offsets()).toEqual([0]);
    expect(revoked.position).toBe(0);
    expect(emitted).toEqual(['lost 0']);
    revoked.offer(delivery(2));
    expect(dispatcher.inFlight).toBe(1);
  });

  it('releases a partition when its running deliveries finish, and returns the position', async () => {
    const { dispatcher, at, offsets } = setUp({ concurrency: 2, order: 'none' });
    const partition = dispatcher.assign('c', 0, 0);
    for (let offset = 0; offset < 4; offset++) partition.offer(delivery(offset));
    const released = partition.release(1_000);
    at(0).acknowledge();
    await nextTick();
    expect(offsets()).toEqual([1]);
    at(1).acknowledge();
    expect(await released).toBe(2);
  });

  it('releases a partition at the deadline, and reports running deliveries as lost', async () => {
    const { dispatcher, clock, at, emitted } = setUp();
    const partition = dispatcher.assign('c', 0, 7);
    partition.offer(delivery(7));
    const released = partition.release(1_000);
    clock.advance(1_000);
    expect(await released).toBe(7);
    expect(emitted).toEqual(['lost 0']);
    at(7).acknowledge();
    await nextTick();
    expect(partition.position).toBe(7);
  });

  it('drains running deliveries, and leaves pending retries unfinished', async () => {
    const { dispatcher, clock, at, offsets } = setUp({ concurrency: 2, order: 'none' });
    const partition = dispatcher.assign('c', 0, 0);
    for (let offset = 0; offset < 3; offset++) partition.offer(delivery(offset));
    at(1).reject();
    await nextTick();
    const drained = dispatcher.drain(1_000);
    at(0).acknowledge();
    at(2).acknowledge();
    expect(await drained).toBe(true);
    clock.advance(60_000);
    expect(offsets()).toEqual([]);
    expect(partition.position).toBe(1);
  });

  it('ignores offers during a drain or release, and does not advance past them', async () => {
    const { dispatcher, at } = setUp();
    const [drained, released] = [dispatcher.assign('c', 0, 0), dispatcher.assign('c', 1, 0)];
    for (const partition of [drained, released]) partition.offer(delivery(0, 'a', partition.partition));
    const releasing = released.release(1_000);
    released.offer(delivery(1, 'a', 1));
    released.advance(2);
    const draining = dispatcher.drain(1_000);
    drained.offer(delivery(1));
    drained.advance(2);
    at(0).acknowledge();
    await nextTick();
    at(0).acknowledge();
    expect(await draining).toBe(true);
    expect([drained.position, await releasing]).toEqual([1, 1]);
  });

  it('reports a drain that missed its deadline', async () => {
    const { dispatcher, clock } = setUp();
    dispatcher.assign('c', 0, 0).offer(delivery(0));
    const drained = dispatcher.drain(50);
    clock.advance(50);
    expect(await drained).toBe(false);
  });
});

/** One step of a random run. */
type Step =
  | { readonly kind: 'offer'; readonly partition: number; readonly key: number; readonly gap: number }
  | { readonly kind: 'settle'; readonly which: number; readonly ok: boolean }
  | { readonly kind: 'revoke'; readonly partition: number }
  | { readonly kind: 'time' };

const step: fc.Arbitrary<Step> = fc.oneof(
  {
    weight: 6,
    arbitrary: fc.record({ kind: fc.constant('offer' as const), partition: fc.nat(2), key: fc.nat(4), gap: fc.nat(2) }),
  },
  { weight: 6, arbitrary: fc.record({ kind: fc.constant('settle' as const), which: fc.nat(20), ok: fc.boolean() }) },
  { weight: 1, arbitrary: fc.record({ kind: fc.constant('revoke' as const), partition: fc.nat(2) }) },
  { weight: 2, arbitrary: fc.record({ kind: fc.constant('time' as const) }) },
);

describe('a partition dispatcher under random operations', () => {
  it('keeps key order and concurrency, never commits an unfinished message, loses none, and repeats only rejected ones', async () => {
    const run = async (steps: readonly Step[], concurrency: number): Promise<void> => {
      const { dispatcher, clock, running } = setUp({ concurrency, lookAheadMax: 1_000, redeliverFirstMs: 10 });
      const partitions = [0, 1, 2].map((index) => dispatcher.assign('c', index, 0));
      const next = [0, 0, 0];
      const offered = [0, 1, 2].map(
        () => new Map<number, { key: string | null; done: boolean; rejections: number; started: number }>(),
      );
      const revoked = new Set<number>();
      const started = new Set<Running>();
      const check = (): void => {
        expect(running.length).toBeLessThanOrEqual(concurrency);
        for (const entry of running) {
          if (started.has(entry)) continue;
          started.add(entry);
          const { partition, offset, attempt } = entry.delivery;
          const known = offered[partition]?.get(offset);
          if (known === undefined) throw new Error(`${partition}/${offset} was never offered`);
          known.started += 1;
          expect(known.started).toBe(known.rejections + 1); // Each repeated run follows a rejection.
          expect(attempt).toBe(known.started);
          for (const [other, { key, done }] of offered[partition] ?? []) {
            if (other < offset && key !== null && key === known.key) expect(done).toBe(true);
          }
        }
        for (const [index, partition] of partitions.entries()) {
          const open = [...(offered[index] ?? [])].filter(([, { done }]) => !done).map(([offset]) => offset);
          expect(partition.position).toBeLessThanOrEqual(Math.min(...open));
          if (!revoked.has(index) && open.length === 0) expect(partition.position).toBe(next[index]);
        }
      };
      const settle = (entry: Running, ok: boolean): void => {
        const known = offered[entry.delivery.partition]?.get(entry.delivery.offset);
        if (known !== undefined && !revoked.has(entry.delivery.partition)) {
          if (ok) known.done = true;
          else known.rejections += 1;
        }
        if (ok) entry.acknowledge();
        else entry.reject();
      };
      for (const each of steps) {
        if (each.kind === 'offer' && !revoked.has(each.partition)) {
          const offset = (next[each.partition] ?? 0) + each.gap;
          const key = each.key === 4 ? null : `key ${each.key}`;
          offered[each.partition]?.set(offset, { key, done: false, rejections: 0, started: 0 });
          next[each.partition] = offset + 1;
          partitions[each.partition]?.offer(delivery(offset, key, each.partition));
        } else if (each.kind === 'settle' && running.length > 0) {
          const entry = running[each.which % running.length];
          if (entry !== undefined) settle(entry, each.ok);
        } else if (each.kind === 'revoke') {
          revoked.add(each.partition);
          partitions[each.partition]?.revoke();
        } else if (each.kind === 'time') {
          clock.advance(20);
        }
        await nextTick();
        check();
      }
      for (let round = 0; running.length > 0 || clock.pending > 0; round++) {
        expect(round).toBeLessThan(10_000);
        for (const entry of running.slice()) settle(entry, true);
        clock.advance(20_000);
        await nextTick();
        check();
      }
      for (const [index, messages] of offered.entries()) {
        if (revoked.has(index)) continue;
        for (const { done } of messages.values()) expect(done).toBe(true);
        expect(partitions[index]?.position).toBe(next[index]);
      }
    };
    const runs = fc.property(fc.array(step, { maxLength: 60 }), fc.integer({ min: 1, max: 6 }), run);
    await fc.assert(runs, { numRuns: 150 }); // fast-check prints the seed and the path of a failure
  });
});
