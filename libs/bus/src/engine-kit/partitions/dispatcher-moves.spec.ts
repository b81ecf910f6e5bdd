import { describe, expect, it } from '@jest/globals';
import { utf8 } from '@trunkline/kernel';
import { ManualClock } from '@trunkline/test-support';
import * as fc from 'fast-check';
import type { Delivery } from '../../core/engine.js';
import { type AssignedPartition, type DispatcherOptions, PartitionDispatcher } from './dispatcher.js';
import type { Progress } from './progress.js';

const STEP_MS = 100;
const MESSAGE = { channel: 'c', partition: 0, value: null, headers: new Map(), timestampMs: 0, attempt: 1 };

interface Run {
  readonly offset: number;
  readonly key: string;
  readonly owner: number;
  readonly waitedMs: number;
}

/** A partition whose messages take given times, and its successive owners. */
class Group {
  readonly clock = new ManualClock();
  readonly log: { delivery: Delivery; key: string; durationMs: number; publishedMs: number }[] = [];
  readonly runs: Run[] = [];
  readonly running = new Set<Run>();
  overlaps = 0;
  lost = 0;
  owner = -1;
  dispatcher!: PartitionDispatcher;
  partition!: AssignedPartition;
  #next = 0;

  constructor(private readonly options: Partial<DispatcherOptions> = {}) {
    this.#startOwner(0);
  }

  publish(key: string, durationMs: number): void {
    const delivery = { ...MESSAGE, offset: this.log.length, key: utf8(key) };
    this.log.push({ delivery, key, durationMs, publishedMs: this.clock.monotonicMs() });
    this.#fetch();
  }

  move(deadlineMs?: number): void {
    const { partition } = this;
    void this.dispatcher.handOver(partition, deadlineMs).then((isRevoked) => {
      if (isRevoked && this.partition === partition) this.#startOwner(partition.position, partition.progress);
    });
  }

  /** Revokes the partition and assigns it to the same owner. */
  reassign(): void {
    this.partition.revoke();
    this.#assign(this.partition.position, this.partition.progress);
  }

  async pass(ms: number, eachStep?: (elapsedMs: number) => void): Promise<void> {
    for (let elapsedMs = 0; elapsedMs < ms; elapsedMs += STEP_MS) {
      eachStep?.(elapsedMs);
      this.clock.advance(STEP_MS);
      await new Promise((resolve) => setImmediate(resolve));
      this.#fetch();
    }
  }

  /** Publishes a quick message, with a key of its own, that overlaps the next one. */
  readonly quick = (): void => this.publish(`quick ${this.log.length}`, 2 * STEP_MS);

  get longestQuickWaitMs(): number {
    const waits = new Map(this.runs.map(({ offset, waitedMs }) => [offset, waitedMs]));
    const quick = this.log.filter(({ key }) => key.startsWith('quick'));
    const nowMs = this.clock.monotonicMs();
    return Math.max(...quick.map(({ delivery, publishedMs }) => waits.get(delivery.offset) ?? nowMs - publishedMs));
  }

  expectEachOnceInOrder(): void {
    const byKey = (offsets: Iterable<number>) => Object.groupBy(offsets, (offset) => this.log[offset]!.key);
    expect(byKey(this.runs.map(({ offset }) => offset))).toEqual(byKey(this.log.keys()));
    const { overlaps, lost, partition } = this;
    expect({ overlaps, lost, position: partition.position }).toEqual({
      overlaps: 0,
      lost: 0,
      position: this.log.length,
    });
  }

  #fetch(): void {
    while (!this.partition.full && this.#next < this.log.length) this.partition.offer(this.log[this.#next++]!.delivery);
  }

  #assign(position: number, known?: Progress): void {
    this.partition = this.dispatcher.assign('c', 0, position, known);
    this.#next = position;
  }

  #startOwner(position: number, known?: Progress): void {
    const owner = ++this.owner;
    const deliver = async ({ offset }: Delivery): Promise<void> => {
      const { key, durationMs, publishedMs } = this.log[offset]!;
      const run = { offset, key, owner, waitedMs: this.clock.monotonicMs() - publishedMs };
      if ([...this.running].some((other) => other.key === key || other.owner !== owner)) this.overlaps += 1;
      this.runs.push(run);
      this.running.add(run);
      if (durationMs > 0) await new Promise<void>((resolve) => this.clock.after(durationMs, resolve));
      this.running.delete(run);
    };
    const read = async (_channel: string, _partition: number, offsets: readonly number[]) => ({
      deliveries: offsets.map((offset) => this.log[offset]!.delivery),
      logStart: 0,
    });
    const events = { lost: () => void (this.lost += 1) };
    const base = { order: 'key', concurrency: 16, clock: this.clock, deliver, events, log: { read } } as const;
    this.dispatcher = new PartitionDispatcher({ ...base, ...this.options });
    this.#assign(position, known);
  }
}

describe('a partition that is handed over', () => {
  it('moves immediately if nothing runs', async () => {
    const { dispatcher, partition } = new Group();
    expect(await dispatcher.handOver(partition)).toBe(true);
    expect([...dispatcher.partitions]).toEqual([]);
  });

  it('serves its other keys during a long run, reports that, and moves afterwards', async () => {
    const group = new Group();
    group.publish('long', 400_000);
    group.publish('long', 0);
    await group.pass(1_000, group.quick);
    group.move();
    await group.pass(398_000, group.quick);
    expect(group).toMatchObject({ owner: 0, longestQuickWaitMs: 0 });
    expect(group.dispatcher.notice).toBe(
      'the move of c/0 to another instance is postponed: offset 0 has been running for 399 s',
    );
    await group.pass(1_500, group.quick);
    expect(group.owner).toBe(1);
    await group.pass(1_000);
    group.expectEachOnceInOrder();
  });

  it('pauses its other keys only briefly while long runs keep overlapping', async () => {
    const group = new Group();
    await group.pass(120_000, (elapsedMs) => {
      if (elapsedMs % 19_000 === 0) group.publish(`long ${elapsedMs}`, 20_000);
      if (elapsedMs === 1_000) group.move();
      group.quick();
    });
    expect(group).toMatchObject({ owner: 0, longestQuickWaitMs: 2_000 });
    await group.pass(20_000);
    expect(group.owner).toBe(1);
    group.expectEachOnceInOrder();
  });

  it.each([
    { backlog: 'slow events', slowEvery: 1, warmUpMs: 100_000, withinMs: 50_000 },
    { backlog: 'slow events of which none has ended', slowEvery: 1, warmUpMs: 1_000, withinMs: 100_000 },
    { backlog: 'events of which every tenth is slow', slowEvery: 10, warmUpMs: 100_000, withinMs: 100_000 },
  ])('moves under a backlog of $backlog', async ({ slowEvery, warmUpMs, withinMs }) => {
    const group = new Group();
    for (let index = 0; index < 2_000; index++)
      group.publish(`key ${index}`, index % slowEvery === 0 ? 30_000 + ((index * 7_919) % 20_000) : 0);
    await group.pass(warmUpMs);
    group.move();
    await group.pass(withinMs);
    expect(group).toMatchObject({ owner: 1, lost: 0, overlaps: 0 });
  });

  it('does not wait for a run that has timed out, but for the others', async () => {
    const group = new Group({ hasTimedOut: ({ offset }) => offset === 0 });
    group.publish('hung', 1e9);
    group.publish('long', 5_000);
    group.move();
    await group.pass(4_900);
    expect(group.owner).toBe(0);
    await group.pass(200);
    expect(group).toMatchObject({ owner: 1, lost: 1 });
    expect(group.runs.map(({ key }) => key)).toEqual(['hung', 'long', 'hung']);
  });

  it('starts nothing more with a deadline, and gives up its runs at it', async () => {
    const group = new Group();
    group.publish('long', 60_000);
    group.move(5_000);
    await group.pass(4_900, group.quick);
    expect(group.dispatcher.keep(group.partition)).toBe(false);
    expect(group).toMatchObject({ owner: 0, runs: [{ key: 'long' }] });
    await group.pass(100);
    expect(group).toMatchObject({ owner: 1, lost: 1 });
  });

  it('stays when it is kept, and starts what it had held back', async () => {
    const group = new Group();
    await group.pass(1_000, group.quick);
    group.publish('long', 5_000);
    group.move();
    await group.pass(1_500, group.quick);
    expect(group.running.size).toBe(1);
    expect(group.dispatcher.keep(group.partition)).toBe(true);
    expect({ running: group.running.size, notice: group.dispatcher.notice }).toEqual({ running: 16 });
    await group.pass(10_000);
    expect(group.owner).toBe(0);
    group.expectEachOnceInOrder();
  });

  it('never repeats, reorders or overlaps messages, whatever happens meanwhile', async () => {
    const publish = fc.record({
      key: fc.constantFrom('a', 'a', 'a', 'b', 'c', 'd'),
      ms: fc.constantFrom(0, 0, 100, 300, 1_500, 6_000),
    });
    const action = fc.constantFrom('move', 'move', 'keep', 'pause', 'resume', 100, 1_000, 3_000);
    const steps = fc.array(fc.oneof(publish, publish, action), { minLength: 20, maxLength: 60 });
    const orders = fc.constantFrom('key', 'key', 'partition');
    const property = fc.property(steps, orders, fc.integer({ min: 1, max: 4 }), async (all, order, concurrency) => {
      const group = new Group({ order, concurrency, lookAheadMax: 6 });
      for (const step of all) {
        if (typeof step === 'object') group.publish(step.key, step.ms);
        else if (typeof step === 'number') await group.pass(step);
        else if (step === 'move') group.move();
        else if (step === 'keep') group.dispatcher.keep(group.partition);
        else group.dispatcher[step]();
      }
      const { owner } = group;
      group.dispatcher.resume();
      group.move();
      await group.pass(group.log.reduce((sum, { durationMs }) => sum + durationMs + STEP_MS, 1_000));
      expect(group.owner).toBe(owner + 1);
      group.expectEachOnceInOrder();
    });
    await fc.assert(property, { numRuns: Number(process.env['MODEL_RUNS'] ?? 40) });
  });
});

describe('a hung run whose key fills the look-ahead', () => {
  function hang(): Group {
    const group = new Group();
    group.publish('large', 60_000);
    for (let index = 0; index < 3_000; index++) group.publish('large', 0);
    return group;
  }

  it('stops only its key, which continues in order when the run ends', async () => {
    const group = hang();
    await group.pass(30_000, group.quick);
    expect(group.longestQuickWaitMs).toBe(1_000);
    expect(group.dispatcher).toMatchObject({
      stalledMs: 30_000,
      notice: expect.stringContaining('3000 messages wait'),
    });
    await group.pass(31_000);
    group.expectEachOnceInOrder();
  });

  it('stops only its key after its partition was lost and has returned', async () => {
    const group = hang();
    group.reassign();
    await group.pass(30_000, group.quick);
    expect(group).toMatchObject({ longestQuickWaitMs: 1_000, overlaps: 0 });
  });
});
