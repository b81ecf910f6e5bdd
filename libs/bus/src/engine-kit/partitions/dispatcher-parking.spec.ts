import { expect, it } from '@jest/globals';
import { utf8 } from '@trunkline/kernel';
import { ManualClock } from '@trunkline/test-support';
import * as fc from 'fast-check';
import { RedeliverAfter } from '../../core/errors/engine-errors.js';
import type { Delivery, LogGap, OwnedPartition } from '../../core/engine.js';
import { type AssignedPartition, type DispatcherOptions, PartitionDispatcher } from './dispatcher.js';
import type { Progress } from './progress.js';

const RETRY_MS = 60_000;
const range = (length: number): number[] => Array.from({ length }, (_, index) => index);
const settle = (): Promise<void> => new Promise((resolve) => setImmediate(resolve));

/** A log, and the successive owners of its partition. */
class Group {
  readonly clock = new ManualClock();
  readonly log = new Map<number, Delivery>();
  readonly failing = new Set<number>();
  readonly handled: number[] = [];
  readonly gaps: LogGap[] = [];
  logStart = 0;
  isReadable = true;
  summaryCapacity = Infinity;
  dispatcher!: PartitionDispatcher;
  partition!: AssignedPartition;
  owned!: OwnedPartition;
  #next = 0;

  constructor(
    readonly keys: readonly (string | null)[],
    public options: Partial<DispatcherOptions> = {},
  ) {
    const rest = {
      channel: 'c',
      partition: 0,
      value: new Uint8Array(10),
      headers: new Map(),
      timestampMs: 0,
      attempt: 1,
    };
    keys.forEach((key, offset) => this.log.set(offset, { ...rest, offset, key: key === null ? null : utf8(key) }));
    this.#start(0);
  }

  async read(fetches = Infinity, fetchSize = 50): Promise<void> {
    await settle();
    for (let fetch = 0; fetch < fetches && !this.partition.full && this.#next < this.keys.length; fetch++) {
      const end = Math.min(this.keys.length, this.#next + fetchSize);
      for (; this.#next < end; this.#next++)
        if (this.log.has(this.#next)) this.partition.offer(this.log.get(this.#next)!);
      this.partition.advance(end);
      await settle();
    }
  }

  async fixAll(): Promise<void> {
    this.failing.clear();
    this.clock.advance(RETRY_MS);
    await this.read();
  }

  /** Stores the least that an engine may: a summary, if there is one, instead of the ranges. */
  async restart(keepsHashes = true): Promise<void> {
    const position = await this.partition.release(1_000);
    const { progress } = this.partition;
    const { summary, retries } = progress;
    if (summary === undefined || this.options.order !== undefined) return this.#start(position, progress);
    const unfinished = summary.unfinished.map((each) =>
      keepsHashes || each.offset === position ? each : { offset: each.offset, blocksKey: each.blocksKey },
    );
    this.#start(position, { finished: [], retries, summary: { ...summary, unfinished } });
  }

  /** Every message was handled once, in the order of its key. */
  expectComplete(): void {
    const byKey = (offsets: Iterable<number>) => Object.groupBy(offsets, (offset) => this.keys[offset] ?? offset);
    expect(byKey(this.handled)).toEqual(byKey(this.log.keys()));
    expect(this.partition.position).toBe(this.keys.length);
  }

  #start(position: number, known?: Progress): void {
    const deliver = async ({ offset }: Delivery): Promise<void> => {
      if (this.failing.has(offset)) throw new RedeliverAfter(RETRY_MS);
      this.handled.push(offset);
    };
    const read = async (_channel: string, _partition: number, offsets: readonly number[]) => {
      if (!this.isReadable) throw new Error('unreachable');
      return { deliveries: offsets.flatMap((offset) => this.log.get(offset) ?? []), logStart: this.logStart };
    };
    this.dispatcher = new PartitionDispatcher({
      order: 'key',
      concurrency: 4,
      lookAheadMax: 16,
      clock: this.clock,
      deliver,
      log: { read, missed: (gap) => this.gaps.push(gap), summaryCapacity: () => this.summaryCapacity },
      assigned: (owned) => (this.owned = owned),
      ...this.options,
    });
    this.partition = this.dispatcher.assign('c', 0, position, known);
    this.#next = position;
  }
}

/** The keys `a` and `b` are blocked, and every third message has finished. */
async function blocked(options?: Partial<DispatcherOptions>): Promise<Group> {
  const group = new Group(
    range(600).map((offset) => ['a', 'b'][offset % 3] ?? `key ${offset}`),
    options,
  );
  group.failing.add(0).add(1);
  await group.read();
  return group;
}

it('handles each message once and in key order, whatever fails and whenever the owner changes', async () => {
  const key = fc.constantFrom('a', 'a', 'b', 'c', 'd', 'e', 'f', null);
  const step = fc.tuple(fc.constantFrom('read', 'read', 'restart', 'fix'), fc.nat(20));
  const property = fc.property(
    fc.array(key, { minLength: 900, maxLength: 900 }),
    fc.array(fc.oneof(fc.nat(20), fc.nat(899)), { minLength: 2, maxLength: 12 }),
    fc.array(step, { minLength: 10, maxLength: 20 }),
    fc.constantFrom(Infinity, Infinity, 2, 4),
    async (keys, failing, steps, capacity) => {
      const group = new Group(keys);
      group.summaryCapacity = capacity;
      for (const offset of failing) group.failing.add(offset);
      for (const [action, count] of steps) {
        if (action === 'read') await group.read(count);
        else if (action === 'restart') await group.restart(count % 2 === 0);
        else {
          group.failing.delete(failing[count % failing.length]!);
          group.clock.advance(RETRY_MS);
          for (let tick = 0; tick < count; tick++) await Promise.resolve(); // The next step interrupts the key's backlog.
        }
        expect(group.partition.progress.summary?.unfinished.length ?? 0).toBeLessThanOrEqual(capacity);
      }
      await group.read();
      const retrying = group.partition.progress.retries.map(({ offset }) => offset);
      const waits = (offset: number) =>
        retrying.some((at) => at === offset || (at < offset && keys[at] && keys[at] === keys[offset]));
      if (retrying.length < capacity)
        expect(group.handled.length).toBe(range(900).filter((offset) => !waits(offset)).length);
      await group.fixAll();
      group.expectComplete();
    },
  );
  await fc.assert(property, { numRuns: Number(process.env['RUNS'] ?? 25), endOnFailure: true });
}, 120_000);

it.each<[Partial<DispatcherOptions>, string]>([
  [{ maxParkedMessages: 100 }, '100 messages that wait for the retry of an earlier one'],
  [{ lookAheadMax: 2 }, '2 messages that wait for a retry'],
  [{ lookAheadBytesMax: 20 }, '20 bytes'],
])('reports a stall at the limit %j, and recovers', async (options, limit) => {
  const group = await blocked(options);
  expect(group.dispatcher.failure).toBeUndefined();
  group.clock.advance(5_000);
  expect(group.dispatcher.failure).toContain(`c/0 is stalled at the limit of ${limit}`);
  expect(group.handled.length).toBeLessThan(100);
  await group.fixAll();
  expect(group.dispatcher.failure).toBeUndefined();
  group.expectComplete();
});

it('stops starting the messages of a large fetch at the limit of retries', async () => {
  const group = new Group(range(500).map(String));
  for (const index of range(250)) group.failing.add(2 * index);
  await group.read(1, 500);
  expect(group.partition.progress.retries.length).toBeLessThanOrEqual(16 + 4);
  await group.fixAll();
  group.expectComplete();
});

it('reports a log that cannot be read again, keeps its position, and retries', async () => {
  const group = await blocked();
  group.isReadable = false;
  await group.fixAll();
  expect(group.dispatcher.failure).toContain('unreachable');
  expect(group.partition.position).toBe(3);
  group.isReadable = true;
  await group.fixAll();
  group.expectComplete();
});

it('reports the parked messages that retention deleted, but not compacted ones', async () => {
  const group = await blocked();
  group.logStart = 30;
  for (const offset of [...range(30), 300]) group.log.delete(offset);
  await group.fixAll();
  const missed = range(600).filter((offset) => {
    const has = ({ from, until }: { from: number; until: number }) => from <= offset && offset < until;
    return group.gaps.some((gap) => has(gap) && !gap.finished!.some(has));
  });
  expect(missed).toEqual(range(30).filter((offset) => offset > 1 && offset % 3 < 2));
  expect(group.handled.length).toBe(600 - missed.length - 1);
});

it.each([true, false])(
  'loses nothing if a failed message is compacted before a restart (hashes: %s)',
  async (hashes) => {
    const group = await blocked();
    group.log.delete(1);
    await group.restart(hashes);
    await group.fixAll();
    expect(new Set(group.handled).size).toBe(599);
    if (hashes) group.expectComplete();
  },
);

it.each(['none', 'partition'] as const)('repeats nothing if the next owners use the order %s', async (order) => {
  const group = await blocked();
  group.options = { order };
  await group.restart();
  group.failing.clear();
  group.clock.advance(RETRY_MS);
  await group.read(3);
  await group.restart();
  await group.fixAll();
  group.expectComplete();
});

it('does not wait for the end of a summary in a log that was truncated', async () => {
  const group = await blocked();
  await group.restart();
  group.failing.clear();
  group.clock.advance(RETRY_MS);
  await group.read(2);
  group.partition.reachedEnd!();
  await settle();
  expect(group.partition.position).toBe(100);
});

it('parks the messages that wait for an inserted one', async () => {
  const group = new Group(range(200).map((offset) => (offset % 2 === 0 ? 'a' : 'b')));
  group.failing.add(-1);
  group.owned.insert({ ...group.log.get(0)!, offset: -1, insertion: {} });
  await group.read();
  expect({ handled: group.handled.length, position: group.partition.position }).toEqual({ handled: 100, position: 0 });
  await group.fixAll();
  expect(group.handled.splice(100, 1)).toEqual([-1]);
  group.expectComplete();
});

it('does not retain the fetch response of a message that reading has left far behind', async () => {
  const retained: number[] = [];
  const deliver = async ({ offset, value }: Delivery): Promise<void> => {
    if (offset === 0 && retained.push(value!.buffer.byteLength) === 1) throw new RedeliverAfter(RETRY_MS);
  };
  const group = new Group(range(40).map(String), { deliver });
  const response = new Uint8Array(1_000_000);
  for (const [offset, each] of group.log)
    group.log.set(offset, { ...each, value: offset === 0 ? response.subarray(0, 5) : response });
  await group.read(Infinity, 1);
  await group.fixAll();
  expect(retained).toEqual([1_000_000, 5]);
});
