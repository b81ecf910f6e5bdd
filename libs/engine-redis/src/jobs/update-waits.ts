import { randomBytes } from 'node:crypto';
import { TrunklineError } from '@trunkline/bus/engine';
import { JOB_STATES, type JobUpdate, type JobUpdates } from '@trunkline/jobs';
import { ExponentialBackoff, sleep } from '@trunkline/kernel';
import { RETRY_BACKOFF } from '../connection/client.js';
import type { RedisContext } from '../context.js';
import { ValueReader } from '../value-reader.js';
import { integerOf } from './arguments.js';
import type { JobPartition } from './job-partition.js';
import { readList, readOptional } from './replies.js';
import { UPDATES } from './scripts.js';

interface Wait {
  readonly after: string | undefined;
  resolve(updates: JobUpdates): void;
  reject(reason: unknown): void;
}

/** The waits of a process for a partition's updates. They share one subscription, and one request for each cursor. */
export class UpdateWaits {
  readonly #waits = new Set<Wait>();
  readonly #unchecked = new Set<Wait>();
  readonly #closed = new AbortController();
  #unlisten: (() => void) | undefined;
  #isChecking = false;

  constructor(
    private readonly context: RedisContext,
    private readonly partition: JobPartition,
  ) {}

  async wait(after: string | undefined, signal: AbortSignal): Promise<JobUpdates> {
    signal.throwIfAborted();
    this.#closed.signal.throwIfAborted();
    let wait!: Wait;
    const outcome = new Promise<JobUpdates>((resolve, reject) => (wait = { after, resolve, reject }));
    const abort = (): void => wait.reject(signal.reason);
    signal.addEventListener('abort', abort);
    this.#waits.add(wait);
    this.#check([wait]);
    try {
      return await outcome;
    } finally {
      signal.removeEventListener('abort', abort);
      this.#waits.delete(wait);
      this.#unchecked.delete(wait);
    }
  }

  /** Covers lost notifications, keeps the recording on, and ends a subscription that is no longer needed. */
  checkAll(): void {
    if (this.#waits.size > 0 || this.#isChecking) return this.#check(this.#waits);
    this.#unlisten?.();
    this.#unlisten = undefined;
  }

  close(): void {
    this.#closed.abort(new TrunklineError('CLOSED', 'the engine is closed'));
    for (const wait of this.#waits) wait.reject(this.#closed.signal.reason);
  }

  #check(waits: Iterable<Wait>): void {
    for (const wait of waits) if (this.#waits.has(wait)) this.#unchecked.add(wait);
    if (this.#isChecking) return;
    this.#isChecking = true;
    queueMicrotask(() => void this.#checkUnchecked());
  }

  async #checkUnchecked(): Promise<void> {
    const backoff = new ExponentialBackoff(RETRY_BACKOFF);
    while (this.#unchecked.size > 0 && !this.#closed.signal.aborted) {
      const batch = [...this.#unchecked];
      this.#unchecked.clear();
      try {
        await this.#checkBatch(batch);
      } catch (reason) {
        const error = TrunklineError.from(reason, 'ENGINE_UNAVAILABLE');
        if (!error.retriable) for (const wait of batch) wait.reject(error);
        await sleep(this.context.settings.clock, backoff.next(), this.#closed.signal);
        this.#check(batch);
      }
    }
    this.#isChecking = false;
  }

  async #checkBatch(batch: readonly Wait[]): Promise<void> {
    const listener = (message: Buffer | undefined): void => message && this.#check(this.#waits);
    this.#unlisten ??= await this.context.notifications.listen(this.partition.jobKeys.updates, listener);
    const reads = new Map<string | undefined, Promise<JobUpdates>>();
    await Promise.all(
      batch.map(async (wait) => {
        const { after } = wait;
        if (!reads.has(after)) reads.set(after, this.#read(after));
        const found = await reads.get(after)!;
        if (after === undefined || found.hasGap || found.updates.length > 0) wait.resolve(found);
      }),
    );
  }

  /** A cursor is an epoch and the number of its updates. */
  async #read(after: string | undefined): Promise<JobUpdates> {
    const [epoch = '', count] = after?.split(':') ?? [];
    const cursor = after === undefined ? [] : [epoch, integerOf(Number(count))];
    const reader = await this.partition.request(UPDATES, [randomBytes(6).toString('base64url'), ...cursor]);
    reader.count();
    return {
      cursor: `${reader.text()}:${reader.integer()}`,
      hasGap: reader.integer() === 1,
      updates: readList(reader, () => readUpdate(new ValueReader(reader.string()))),
    };
  }
}

function readUpdate(reader: ValueReader): JobUpdate {
  reader.count();
  const update = {
    id: reader.text(),
    kind: reader.text(),
    state: JOB_STATES[reader.integer()]!,
    starts: reader.integer(),
  };
  const progress = readOptional(reader, () => reader.text());
  return progress === undefined ? update : { ...update, progress };
}
