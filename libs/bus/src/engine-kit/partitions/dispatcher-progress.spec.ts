import { describe, expect, it } from '@jest/globals';
import { ManualClock } from '@trunkline/test-support';
import * as fc from 'fast-check';
import { RedeliverAfter } from '../../core/errors/engine-errors.js';
import type { Delivery } from '../../core/engine.js';
import { type AssignedPartition, type DispatcherOptions, PartitionDispatcher } from './dispatcher.js';
import type { Progress } from './progress.js';

/** A process that reads one partition. The log and the clock outlive it. */
class Reader {
  readonly running = new Map<number, { readonly delivery: Delivery; readonly settle: (failure?: Error) => void }>();
  readonly events: string[] = [];
  readonly partition: AssignedPartition;
  readonly dispatcher: PartitionDispatcher;

  constructor(
    readonly clock: ManualClock,
    position = 0,
    known?: Progress,
    options: Partial<DispatcherOptions> = {},
  ) {
    this.dispatcher = new PartitionDispatcher({
      order: 'none',
      concurrency: 10,
      clock,
      deliver: (delivery) =>
        new Promise((resolve, reject) => {
          const settle = (failure?: Error): void => {
            this.running.delete(delivery.offset);
            if (failure === undefined) resolve();
            else reject(failure);
          };
          this.running.set(delivery.offset, { delivery, settle });
        }),
      events: {
        full: () => void this.events.push('full'),
        moved: ({ position: at }) => void this.events.push(`moved to ${at}`),
        progressed: () => void this.events.push('progressed'),
      },
      ...options,
    });
    this.partition = this.dispatcher.assign('c', 0, position, known);
  }

  get offsets(): readonly number[] {
    return [...this.running.keys()];
  }

  offer(...offsets: readonly number[]): void {
    for (const offset of offsets) {
      const [key, value, headers] = [null, new Uint8Array(1), new Map<string, Uint8Array>()];
      this.partition.offer({ channel: 'c', partition: 0, offset, key, value, headers, timestampMs: 0, attempt: 1 });
    }
  }

  async end(offset: number, failure?: Error): Promise<void> {
    this.running.get(offset)!.settle(failure);
    await new Promise((resolve) => setImmediate(resolve));
  }

  /** Restarts gracefully, except that running deliveries do not finish. */
  async restart(): Promise<Reader> {
    const released = this.partition.release(0);
    this.clock.advance(0);
    const position = await released;
    return new Reader(this.clock, position, this.partition.progress);
  }
}

describe('the next owner of a partition', () => {
  it('skips messages that were finished after an unfinished one', async () => {
    const first = new Reader(new ManualClock());
    first.offer(0, 1, 2, 4, 5);
    for (const offset of [1, 2, 5]) await first.end(offset);
    expect(first.partition.progress).toEqual({
      finished: [
        { from: 1, until: 4 },
        { from: 5, until: 6 },
      ],
      retries: [],
    });
    expect(first.events).toEqual(['progressed', 'progressed', 'progressed']);
    const second = await first.restart();
    second.offer(0, 1, 2, 4);
    expect(second.offsets).toEqual([0, 4]);
    expect(second.partition.progress).toEqual(first.partition.progress); // Includes the offsets that it has not read yet.
    second.offer(5, 6);
    expect(second.offsets).toEqual([0, 4, 6]);
    await second.end(0);
    expect(second.events).toEqual(['moved to 4']);
  });

  it('continues with the attempt, delay and failure count of a retry', async () => {
    const clock = new ManualClock();
    const first = new Reader(clock);
    first.offer(0, 1);
    const failures = { count: 1, firstMs: 7 };
    await first.end(0, new RedeliverAfter(5_000, { failures }));
    clock.advance(2_000);
    const second = await first.restart();
    second.offer(0, 1);
    expect(second.offsets).toEqual([1]);
    clock.advance(2_999);
    expect(second.offsets).toEqual([1]);
    clock.advance(1);
    expect(second.running.get(0)?.delivery).toMatchObject({ attempt: 2, failures });
    const third = await second.restart();
    third.offer(0);
    expect(third.running.get(0)?.delivery.attempt).toBe(2); // The second attempt was interrupted.
  });

  it('counts a failure during the release as an attempt, but not an interruption', async () => {
    const clock = new ManualClock();
    const first = new Reader(clock);
    first.offer(0, 1);
    const released = first.partition.release(1_000);
    await first.end(0, new RedeliverAfter(100));
    await first.end(1, new Error('stopped'));
    await released;
    expect(first.partition.progress.retries).toEqual([{ offset: 0, attempt: 2, dueMs: clock.nowMs() + 100 }]);
  });
});

type Step = { readonly what: 'finish' | 'fail' | 'read' | 'restart'; readonly which: number };
const step: fc.Arbitrary<Step> = fc.record({
  what: fc.constantFrom('finish', 'finish', 'finish', 'fail', 'read', 'restart'),
  which: fc.nat(9),
});

it('finishes every message exactly once across graceful restarts, in any order of completion', async () => {
  const run = async (gaps: readonly number[], steps: readonly Step[]): Promise<void> => {
    let end = 0;
    const log = gaps.map((gap) => (end += 1 + gap) - 1);
    const attempts = new Map(log.map((offset) => [offset, 1]));
    let reader = new Reader(new ManualClock());
    let read = 0;
    const settle = async (which: number, isFinished: boolean): Promise<void> => {
      const offset = reader.offsets[which % reader.running.size];
      if (offset === undefined) return;
      expect(reader.running.get(offset)?.delivery.attempt).toBe(attempts.get(offset)); // A finished message has no entry, so this also fails if it runs again.
      if (isFinished) attempts.delete(offset);
      else attempts.set(offset, attempts.get(offset)! + 1);
      await reader.end(offset, isFinished ? undefined : new RedeliverAfter(10));
    };
    for (const { what, which } of steps) {
      if (what === 'read') reader.offer(...log.slice(read, (read += which)));
      else if (what === 'restart') {
        reader = await reader.restart();
        const { position } = reader.partition;
        read = log.filter((offset) => offset < position).length;
      } else await settle(which, what === 'finish');
      expect(reader.partition.position).toBeLessThanOrEqual(Math.min(...attempts.keys()));
    }
    reader.offer(...log.slice(read));
    while (attempts.size > 0) {
      reader.clock.advance(10);
      expect(reader.running.size).toBeGreaterThan(0);
      await settle(0, true);
    }
    expect(reader.partition.position).toBe(end);
  };
  const gaps = fc.array(fc.nat(2), { minLength: 1, maxLength: 30 });
  await fc.assert(fc.property(gaps, fc.array(step, { maxLength: 80 }), run), { numRuns: 200 });
});

describe('a partition of requests', () => {
  function reading(options: Partial<DispatcherOptions> = {}) {
    const requeued: number[] = [];
    const requeue = ({ offset }: Delivery): void => void requeued.push(offset);
    return { requeued, reader: new Reader(new ManualClock(), 0, undefined, { requeue, ...options }) };
  }

  it('is released immediately, at the first request that has not started', async () => {
    const { reader } = reading({ concurrency: 2 });
    reader.offer(0, 1, 2, 3);
    expect(reader.partition.position).toBe(0); // After a crash, the running requests are redelivered.
    expect(await reader.partition.release(60_000)).toBe(2);
    await reader.end(0);
    expect(reader.offsets).toEqual([1]);
  });

  it('requeues each released request that does not finish, once', async () => {
    const { reader, requeued } = reading();
    reader.offer(0, 1, 2);
    await reader.partition.release(60_000);
    await reader.end(0);
    await reader.end(1, new Error('the reply was not written'));
    reader.dispatcher.close();
    await reader.end(2, new Error('closed'));
    expect(requeued).toEqual([1, 2]);
  });

  it('is read on past running requests, but not past waiting ones', async () => {
    const { reader } = reading({ concurrency: 6, lookAheadMax: 4 });
    reader.offer(0, 1, 2, 3, 4, 5);
    expect(reader.partition.full).toBe(false);
    reader.offer(6, 7, 8, 9);
    expect(reader.partition.full).toBe(true);
    for (const offset of [3, 4, 5]) await reader.end(offset);
    expect(reader.partition.full).toBe(false);
  });
});
