import { TrunklineError } from '@trunkline/bus/engine';
import { ExponentialBackoff, sleep } from '@trunkline/kernel';
import { RETRY_BACKOFF } from '../connection/client.js';
import type { RedisContext } from '../context.js';
import type { Packable } from '../pack-values.js';
import { ValueReader } from '../value-reader.js';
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
  readonly #unchecked = new Set<Wait<Result>>();
  readonly #closed = new AbortController();
  #unlisten: (() => void) | undefined;
  #isChecking = false;

  constructor(
    private readonly context: RedisContext,
    private readonly partition: JobPartition,
    private readonly script: JobScript,
    private readonly read: (reader: ValueReader, channel: string) => Result,
  ) {}

  async wait(id: string, args: readonly Packable[], signal: AbortSignal): Promise<Result | undefined> {
    signal.throwIfAborted();
    this.#closed.signal.throwIfAborted();
    let wait!: Wait<Result>;
    const outcome = new Promise<Result | undefined>((resolve, reject) => {
      wait = { id, args, seq: 0, finishedSeqs: [], resolve, reject };
    });
    const abort = (): void => wait.reject(signal.reason);
    const waits = this.#waits.get(id) ?? new Set();
    this.#waits.set(id, waits.add(wait));
    signal.addEventListener('abort', abort);
    this.#check(wait);
    try {
      return await outcome;
    } finally {
      signal.removeEventListener('abort', abort);
      this.#unchecked.delete(wait);
      waits.delete(wait);
      if (waits.size === 0) this.#waits.delete(id);
    }
  }

  /** Covers lost notifications, and ends a subscription that is no longer needed. */
  checkAll(): void {
    for (const waits of this.#waits.values()) for (const wait of waits) this.#check(wait);
    if (this.#isChecking) return;
    this.#unlisten?.();
    this.#unlisten = undefined;
  }

  close(): void {
    this.#closed.abort(new TrunklineError('CLOSED', 'the engine is closed'));
    for (const waits of this.#waits.values()) for (const wait of waits) wait.reject(this.#closed.signal.reason);
  }

  #check(wait: Wait<Result>): void {
    this.#unchecked.add(wait);
    if (this.#isChecking) return;
    this.#isChecking = true;
    queueMicrotask(() => void this.#checkUnchecked());
  }

  async #checkUnchecked(): Promise<void> {
    const backoff = new ExponentialBackoff(RETRY_BACKOFF);
    while (this.#unchecked.size > 0 && !this.#closed.signal.aborted) {
      const batch: Wait<Result>[] = [];
      for (const wait of this.#unchecked) {
        this.#unchecked.delete(wait);
        if (batch.push(wait) === STEP_JOBS) break;
      }
      try {
        this.#repeat(batch.slice(await this.#checkBatch(batch)));
      } catch (reason) {
        const error = TrunklineError.from(reason, 'ENGINE_UNAVAILABLE');
        if (!error.retriable) for (const wait of batch) wait.reject(error);
        await sleep(this.context.settings.clock, backoff.next(), this.#closed.signal);
        this.#repeat(batch);
      }
    }
    this.#isChecking = false;
  }

  #repeat(waits: readonly Wait<Result>[]): void {
    for (const wait of waits) if (this.#waits.get(wait.id)?.has(wait) === true) this.#unchecked.add(wait);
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
        this.#check(wait);
      }
    }
  }
}
