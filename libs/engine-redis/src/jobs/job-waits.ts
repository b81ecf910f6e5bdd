import type { RedisContext } from '../context.js';
import { type Packable, ValueReader } from '../message-pack.js';
import { CheckedWaits } from './checked-waits.js';
import { type JobPartition, STEP_JOBS } from './job-partition.js';
import type { JobScript } from './scripts.js';

interface Wait<Result> {
  readonly id: string;
  /** The script's further arguments for this wait. */
  readonly args: readonly Packable[];
  /** The seq of the unfinished job that had the id at the last check, or 0 before the first. */
  seq: number;
  /** The seqs of the jobs with the id that have finished since the wait began. One may precede the awaited job. */
  readonly finishedSeqs: number[];
  resolve(result: Result | undefined): void;
  reject(reason: unknown): void;
}

/** The waits of a process for a partition's jobs, with await.lua or watch.lua. They share one subscription, and are checked in batches. */
export class JobWaits<Result> {
  readonly #waits = new Map<string, Set<Wait<Result>>>();
  readonly #checked: CheckedWaits<Wait<Result>>;
  #unlisten: (() => void) | undefined;

  constructor(
    private readonly context: RedisContext,
    private readonly partition: JobPartition,
    private readonly script: JobScript,
    private readonly read: (reader: ValueReader, channel: string) => Result,
  ) {
    this.#checked = new CheckedWaits(context.settings.clock, STEP_JOBS, async (batch) =>
      batch.slice(await this.#checkBatch(batch)),
    );
  }

  async wait(id: string, args: readonly Packable[], signal: AbortSignal): Promise<Result | undefined> {
    const { promise: outcome, resolve, reject } = Promise.withResolvers<Result | undefined>();
    const wait: Wait<Result> = { id, args, seq: 0, finishedSeqs: [], resolve, reject };
    const waits = this.#waits.get(id) ?? new Set();
    this.#waits.set(id, waits.add(wait));
    try {
      return await this.#checked.hold(wait, outcome, signal);
    } finally {
      waits.delete(wait);
      if (waits.size === 0) this.#waits.delete(id);
    }
  }

  /** Covers lost notifications, and ends a subscription that is no longer needed. */
  checkAll(): void {
    this.#checked.check();
    if (!this.#checked.isIdle) return;
    this.#unlisten?.();
    this.#unlisten = undefined;
  }

  close(): void {
    this.#checked.close();
  }

  /** Resolves with the number of waits that need no further check. */
  async #checkBatch(batch: readonly Wait<Result>[]): Promise<number> {
    const { partition, context } = this;
    const reader = await partition.request(
      this.script,
      batch.flatMap(({ id, args, seq, finishedSeqs }) => [
        id,
        seq && (finishedSeqs.find((each) => each >= seq) ?? seq),
        ...args,
      ]),
    );
    const count = reader.count();
    for (const wait of batch.slice(0, count)) {
      if (!reader.isAtInteger) wait.resolve(this.read(reader, partition.keys.channel));
      else if ((wait.seq = reader.integer()) === 0) wait.resolve(undefined);
    }
    if (this.#unlisten !== undefined || !batch.some(({ seq }) => seq > 0)) return count;
    // The subscription comes second, because the retention may drop a job that finishes before it is marked as awaited.
    const listener = (message: Buffer | undefined): void => message && this.#receive(message);
    this.#unlisten = await context.notifications.listen(partition.jobKeys.records, listener);
    return 0;
  }

  #receive(message: Buffer): void {
    const reader = new ValueReader(message);
    for (let left = reader.count() / 2; left > 0; left--) {
      const waits = this.#waits.get(reader.text()) ?? [];
      const seq = reader.integer();
      for (const wait of waits) {
        if (seq > 0) wait.finishedSeqs.push(seq);
        this.#checked.check([wait]);
      }
    }
  }
}
