import type { ShareProgress } from '@trunkline/broker-coordinator';
import { ApiError, type Clock, ExponentialBackoff, sleep, soon } from '@trunkline/kernel';
import { STATE_BACKOFF, isTransient } from './share-state-client.js';

/** How long an acknowledgement waits for a share coordinator that is failing over. Clients wait for 30 s. */
const ACKNOWLEDGE_WAIT_MS = 10_000;

export interface StateWriterOptions<Changes> {
  readonly clock: Clock;
  /** Returns the changes since the previous call. */
  readonly takeChanges: () => Changes;
  readonly write: (changes: Changes) => Promise<unknown>;
  /** Called after each attempt: with its error if it will be retried, or else with undefined. */
  readonly onAttempt: (error: ApiError | undefined) => void;
  /** Called when a write has failed permanently. The state in memory is then ahead of the stored state. */
  readonly onFailed: (error: ApiError) => void;
  /** Aborted, with an ApiError as its reason, when the share partition is closed. */
  readonly closed: AbortSignal;
}

/** Everyone who waits for the same write. */
type PendingWrite = PromiseWithResolvers<ApiError | undefined>;

/**
 * Stores the changes of one share partition. One write is in flight, and all changes made meanwhile share the next.
 *
 * A write is retried until it succeeds or is fenced, so members keep their locks while the coordinator fails over.
 */
export class StateWriter<Changes = ShareProgress> {
  #inFlight: PendingWrite | undefined;
  #next: PendingWrite | undefined;
  #isRunning = false;

  constructor(private readonly options: StateWriterOptions<Changes>) {
    options.closed.addEventListener('abort', () => this.#fail(options.closed.reason as ApiError), { once: true });
  }

  get isIdle(): boolean {
    return !this.#isRunning;
  }

  /**
   * Resolves when all changes so far are committed, or with an error. After COORDINATOR_NOT_AVAILABLE they may still be
   * committed later.
   */
  flush(): Promise<ApiError | undefined> {
    const { closed } = this.options;
    if (closed.aborted) return Promise.resolve(closed.reason as ApiError);
    this.#next ??= Promise.withResolvers();
    if (!this.#isRunning) {
      this.#isRunning = true;
      soon(() => void this.#run());
    }
    return this.#next.promise;
  }

  async #run(): Promise<void> {
    const { closed, takeChanges, onAttempt } = this.options;
    while (this.#next !== undefined && !closed.aborted) {
      const pending = this.#next;
      this.#inFlight = pending;
      this.#next = undefined;
      await this.#store(takeChanges());
      if (closed.aborted) return;
      pending.resolve(undefined);
      const hasMore = this.#next !== undefined;
      this.#isRunning = hasMore;
      onAttempt(undefined);
      if (!hasMore) return; // `onAttempt` may have started another run.
    }
  }

  async #store(changes: Changes): Promise<void> {
    const { clock, closed, write, onAttempt, onFailed } = this.options;
    const backoff = new ExponentialBackoff(STATE_BACKOFF);
    const startedMs = clock.monotonicMs();
    while (!closed.aborted) {
      try {
        await write(changes);
        return;
      } catch (reason) {
        if (!(reason instanceof ApiError)) throw reason;
        if (!isTransient(reason)) return onFailed(reason);
        onAttempt(reason);
        if (clock.monotonicMs() - startedMs >= ACKNOWLEDGE_WAIT_MS) {
          this.#fail(new ApiError('COORDINATOR_NOT_AVAILABLE', `the state is not stored yet: ${reason.message}`));
          this.#next &&= Promise.withResolvers();
        }
        await sleep(clock, backoff.next(), closed);
      }
    }
  }

  #fail(error: ApiError): void {
    this.#inFlight?.resolve(error);
    this.#next?.resolve(error);
  }
}
