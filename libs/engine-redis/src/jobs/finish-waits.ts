import { type StoredJob, TrunklineError } from '@trunkline/bus/engine';
import { ExponentialBackoff, sleep } from '@trunkline/kernel';
import { RETRY_BACKOFF } from '../connection/client.js';
import type { RedisContext } from '../context.js';
import { ValueReader } from '../value-reader.js';
import { type JobPartition, STEP_JOBS } from './job-partition.js';
import { readJob } from './replies.js';
import { AWAIT } from './scripts.js';

interface Wait {
  readonly id: string;
  /** The seq of the unfinished job that had the id at the last check, or 0 before the first. */
  seq: number;
  /** The seqs of the jobs with the id that have finished since the wait began. One may precede the awaited job. */
  readonly finishedSeqs: number[];
  resolve(job: StoredJob | undefined): void;
  reject(reason: unknown): void;
}

/** The waits of a process for the end of a partition's jobs. They share one subscription, and are checked in batches. */
export class FinishWaits {
  readonly #waits = new Map<string, Set<Wait>>();
  readonly #unchecked = new Set<Wait>();
  readonly #closed = new AbortController();
  #unlisten: (() => void) | undefined;
  #isChecking = false;

  constructor(
    private readonly context: RedisContext,
    private readonly partition: JobPartition,
  ) {}

  async finished(id: string, signal: AbortSignal): Promise<StoredJob | undefined> {
    signal.throwIfAborted();
    this.#closed.signal.throwIfAborted();
    let wait!: Wait;
    const outcome = new Promise<StoredJob | undefined>((resolve, reject) => {
      wait = { id, seq: 0, finishedSeqs: [], resolve, reject };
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

  #check(wait: Wait): void {
    this.#unchecked.add(wait);
    if (this.#isChecking) return;
    this.#isChecking = true;
    queueMicrotask(() => void this.#checkUnchecked());
  }

  async #checkUnchecked(): Promise<void> {
    const backoff = new ExponentialBackoff(RETRY_BACKOFF);
    while (this.#unchecked.size > 0 && !this.#closed.signal.aborted) {
      const batch: Wait[] = [];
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

  #repeat(waits: readonly Wait[]): void {
    for (const wait of waits) if (this.#waits.get(wait.id)?.has(wait) === true) this.#unchecked.add(wait);
  }

  /** Resolves with the number of waits that need no further check. */
  async #checkBatch(batch: readonly Wait[]): Promise<number> {
    const { partition, context } = this;
    const reader = await partition.request(
      AWAIT,
      batch.flatMap(({ id, seq, finishedSeqs }) => [id, seq && (finishedSeqs.find((each) => each >= seq) ?? seq)]),
    );
    const count = reader.count();
    for (const wait of batch.slice(0, count)) {
      if (!reader.isAtInteger) wait.resolve(readJob(reader, partition.keys.channel));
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
        wait.finishedSeqs.push(seq);
        this.#check(wait);
      }
    }
  }
}
