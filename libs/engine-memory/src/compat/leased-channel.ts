import type { Lease, Settlement } from '@trunkline/bus/engine';
import { DeadlineHeap, FencingTokens } from '@trunkline/kernel';
import { type Job, JobQueue } from './job-queue.js';
import type { MemoryPartition } from '../partition.js';

export interface MemoryLease extends Lease {
  readonly job: Job;
  readonly channel: LeasedChannel;
}

/** How far a group has come in one partition. */
interface Cursor {
  readonly partition: MemoryPartition;
  /** The first offset that has not been read. */
  next: number;
  /** No message before this offset is unfinished. */
  done: number;
  readonly unfinished: Map<number, Job>;
}

/** The state of one lease group in one channel. It reads new messages when it is asked for one. */
export class LeasedChannel {
  readonly #cursors: readonly Cursor[];
  readonly #delayed = new DeadlineHeap<Job>();
  readonly #tokens = new FencingTokens();
  #queue = new JobQueue(true);

  constructor(
    partitions: readonly MemoryPartition[],
    startOf: (partition: MemoryPartition) => number,
    private readonly isFinished?: (partition: MemoryPartition, offset: number) => boolean,
  ) {
    this.#cursors = partitions.map((partition) => {
      const next = startOf(partition);
      return { partition, next, done: next, unfinished: new Map() };
    });
  }

  get isOrdered(): boolean {
    return this.#queue.isOrdered;
  }

  /** When the first delayed job is due, in milliseconds since the epoch. */
  get nextDueMs(): number {
    return this.#delayed.peek()?.atMs ?? Infinity;
  }

  /** The number of unfinished messages of a partition. */
  lag(index: number): number {
    const { partition, next, unfinished } = this.#cursors[index]!;
    return unfinished.size + partition.endOffset - Math.max(next, partition.startOffset);
  }

  /** The offset before which every message of a partition is finished. */
  position(index: number): number {
    const cursor = this.#cursors[index]!;
    while (cursor.done < cursor.next && !cursor.unfinished.has(cursor.done)) cursor.done += 1;
    return cursor.done;
  }

  /** Changes the order. No job may be leased. Delayed jobs keep their attempts and become available. */
  reorder(isOrdered: boolean): void {
    this.#queue = new JobQueue(isOrdered);
    this.#delayed.clear();
    for (const { unfinished } of this.#cursors)
      for (const [offset, { delivery }] of unfinished) unfinished.set(offset, this.#queue.add(delivery));
  }

  /** Takes in new messages and due retries, and returns whether a job is available. */
  refresh(nowMs: number): boolean {
    for (const job of this.#delayed.takeDue(nowMs).reverse()) this.#queue.putBack(job);
    // One message of each partition in turn, which is how messages without a key were written.
    for (let open = this.#cursors; open.length > 0;) open = open.filter((cursor) => this.#readOne(cursor));
    return !this.#queue.isEmpty;
  }

  take(nowMs: number): MemoryLease | undefined {
    const job = this.#queue.take();
    return job && { delivery: { ...job.delivery, fencingToken: this.#tokens.issue(1, nowMs) }, job, channel: this };
  }

  settle(settlement: Settlement<MemoryLease>, nowMs: number): void {
    const { job, delivery } = settlement.lease;
    if (settlement.kind === 'accept') {
      this.#queue.finish(job);
      this.#cursors[delivery.partition]!.unfinished.delete(delivery.offset);
    } else if (settlement.kind === 'retry') {
      const { attempt, failures, delayMs } = settlement;
      job.delivery = { ...delivery, attempt, ...(failures !== undefined && { failures }) };
      this.#delayed.set(job, nowMs + delayMs);
    } else this.#queue.putBack(job);
  }

  #readOne(cursor: Cursor): boolean {
    const { partition, unfinished } = cursor;
    const delivery = unfinished.size < partition.limits.messagesMax ? partition.from(cursor.next) : undefined;
    if (delivery === undefined) return false;
    cursor.next = delivery.offset + 1;
    if (this.isFinished?.(partition, delivery.offset) !== true)
      unfinished.set(delivery.offset, this.#queue.add(delivery));
    return true;
  }
}
