import { type BackoffPolicy, type Clock, type Timer, asError, backoffDelayMs, printable } from '@trunkline/kernel';
import type { StoredTransaction } from '@trunkline/broker-coordinator';
import type { RateLimitedLog } from '../core/rate-limited-log.js';
import type { MarkerSender, MarkerTarget, OutgoingMarker } from './marker-sender.js';
import type { TransactionCounters } from './transaction-stats.js';

/** A transaction that has been completing for this long shows in health and in the log. */
export const STALLED_AFTER_MS = 10_000;

const WARN_EVERY_MS = 60_000;
const RETRY: BackoffPolicy = { initialMs: 10, maxMs: 500 };

export interface TransactionCompleterOptions {
  /** The leader epoch of the shard's partition, by which partitions reject a deposed coordinator. */
  readonly coordinatorEpoch: number;
  readonly sender: Pick<MarkerSender, 'send'>;
  readonly clock: Clock;
  readonly warnings: RateLimitedLog;
  readonly counters: TransactionCounters;
  /** Stores that the transaction is complete. */
  readonly complete: (transactionalId: string, prepared: StoredTransaction) => Promise<void>;
}

/** A prepared transaction that is not complete yet. */
export interface Completion {
  readonly transactionalId: string;
  readonly prepared: StoredTransaction;
  /** Monotonic. It survives a reload of the shard. */
  readonly sinceMs: number;
  /** What it waits for. */
  obstacle: string;
}

interface Attempts extends Completion {
  remaining: readonly MarkerTarget[];
  failures: number;
  warnAtMs: number;
  retry: Timer | undefined;
}

/** Takes the prepared transactions of one shard to completion: it retries until all markers and the record are written. */
export class TransactionCompleter {
  readonly #active = new Map<string, Attempts>();
  /** The starts of the completions that `cancel` interrupted. */
  #interruptedSinceMs = new Map<string, number>();

  constructor(private readonly options: TransactionCompleterOptions) {}

  get completions(): Iterable<Completion> {
    return this.#active.values();
  }

  start(transactionalId: string, prepared: StoredTransaction): void {
    const interruptedSinceMs = this.#interruptedSinceMs.get(transactionalId);
    this.#interruptedSinceMs.delete(transactionalId);
    const sinceMs = interruptedSinceMs ?? this.options.clock.monotonicMs();
    const remaining: MarkerTarget[] = [];
    for (const [topic, indexes] of prepared.partitions) {
      for (const partition of indexes) remaining.push({ topic, partition });
    }
    const progress = { remaining, failures: 0, warnAtMs: sinceMs + STALLED_AFTER_MS, retry: undefined };
    const attempts: Attempts = {
      transactionalId,
      prepared,
      sinceMs,
      obstacle: 'its markers are in flight',
      ...progress,
    };
    this.#active.get(transactionalId)?.retry?.cancel();
    this.#active.set(transactionalId, attempts);
    if (interruptedSinceMs === undefined) void this.#attempt(attempts);
    // A failed append reloads the shard. Without a delay, a log that keeps failing would repeat the markers in a tight loop.
    else attempts.retry = this.options.clock.after(RETRY.maxMs, () => void this.#attempt(attempts));
  }

  /** Abandons all completions. The next coordinator to load the log restarts them. */
  cancel(): void {
    if (this.#active.size === 0) return;
    this.#interruptedSinceMs = new Map([...this.#active].map(([id, { sinceMs }]) => [id, sinceMs]));
    for (const { retry } of this.#active.values()) retry?.cancel();
    this.#active.clear();
  }

  async #attempt(attempts: Attempts): Promise<void> {
    const { sender, complete, counters } = this.options;
    const { transactionalId, prepared } = attempts;
    const failures = await sender.send(this.#markerOf(prepared), attempts.remaining);
    if (!this.#isActive(attempts)) return;
    attempts.remaining = failures;
    const [first] = failures;
    if (first !== undefined) {
      counters.markerRetries += failures.length;
      return this.#retry(
        attempts,
        `its marker cannot be written to ${first.topic}-${first.partition}: ${first.reason}`,
      );
    }
    attempts.obstacle = 'its completion is being replicated';
    try {
      await complete(transactionalId, prepared);
    } catch (reason) {
      return this.#retry(attempts, `its completion cannot be stored: ${asError(reason).message}`);
    }
    if (prepared.state === 'PrepareCommit') counters.committed += 1;
    else counters.aborted += 1;
    if (this.#isActive(attempts)) this.#active.delete(transactionalId);
  }

  #retry(attempts: Attempts, obstacle: string): void {
    if (!this.#isActive(attempts)) return;
    const { clock, warnings } = this.options;
    attempts.obstacle = obstacle;
    attempts.failures += 1;
    attempts.retry = clock.after(backoffDelayMs(RETRY, attempts.failures), () => void this.#attempt(attempts));
    if (clock.monotonicMs() < attempts.warnAtMs) return;
    attempts.warnAtMs = clock.monotonicMs() + WARN_EVERY_MS;
    warnings.warn(describeStalled(attempts));
  }

  #isActive(attempts: Attempts): boolean {
    return this.#active.get(attempts.transactionalId) === attempts;
  }

  #markerOf({ producerId, producerEpoch, state, transactionVersion }: StoredTransaction): OutgoingMarker {
    const type = state === 'PrepareCommit' ? 'COMMIT' : 'ABORT';
    return { producerId, producerEpoch, type, coordinatorEpoch: this.options.coordinatorEpoch, transactionVersion };
  }
}

export function describeStalled({ transactionalId, prepared, obstacle }: Completion): string {
  const outcome = prepared.state === 'PrepareCommit' ? 'commit' : 'abort';
  return `the ${outcome} of transaction "${printable(transactionalId, 100)}" is stalled and is being retried; ${obstacle}`;
}
