import { ApiError } from '@trunkline/kernel';
import type { DecodedJobCall, EncodableJobResult } from '@trunkline/kafka-protocol';
import type { JobComponents } from './dependencies.js';
import type { JobPartition } from '../jobs/job-partition.js';
import type { RequestContext } from '../server/request-context.js';
import type { ResultBudget } from './result-budget.js';

/** A result without the fields that the session adds. `grantedAtMs` is on the monotonic clock. */
export type CallResult = Omit<EncodableJobResult, 'callId' | 'partitionCount' | 'grantedAfterMs'> & {
  readonly grantedAtMs?: number;
};

/** What a call needs of its session. */
export interface CallSession {
  /** Separate budgets, so that neither kind of call can hold up the other. */
  readonly budgets: { readonly claims: ResultBudget; readonly lookups: ResultBudget };
  /** Whether the client has disconnected, or has started another session. */
  readonly isEnded: boolean;
  /** Whether the client has stopped collecting results, as a blocked process does. */
  readonly isSilent: boolean;
  sendPartial(call: JobCall, result: CallResult): void;
}

const COMMIT_TIMEOUT_MS = 30_000;

/** One call of a JobExchange, from its arrival until its last result is sent. It may outlive its request. */
export class JobCall {
  isCancelled = false;
  /** Set by a call that waits. Called once, when the client cancels it or the session ends. */
  onCancel: (() => void) | undefined;
  /** Called if the session ends before the result is sent. */
  onUndelivered: (() => void) | undefined;
  #budget: ResultBudget | undefined;
  #heldBytes = 0;

  constructor(
    readonly body: DecodedJobCall,
    readonly session: CallSession,
    readonly components: JobComponents,
    readonly context: RequestContext,
  ) {}

  cancel(): void {
    if (this.isCancelled) return;
    this.isCancelled = true;
    this.onCancel?.();
  }

  /** Sets the bytes that the call holds of a budget, until its result is sent. */
  hold(budget: ResultBudget, bytes: number): void {
    const added = bytes - this.#heldBytes;
    this.#budget = budget;
    this.#heldBytes = bytes;
    if (added > 0) budget.take(added);
    else if (added < 0) budget.give(-added);
  }

  release(): void {
    if (this.#budget !== undefined) this.hold(this.#budget, 0);
  }

  /** Waits until the partition's changes so far are committed. Rejects with REQUEST_TIMED_OUT after `timeoutMs`. */
  committed(jobs: JobPartition, timeoutMs = COMMIT_TIMEOUT_MS): Promise<void> | undefined {
    const committed = jobs.committed();
    if (committed === undefined) return undefined;
    return new Promise((resolve, reject) => {
      const timer = this.components.clock.after(timeoutMs, () => {
        reject(new ApiError('REQUEST_TIMED_OUT', `${jobs.partition.name} has not committed within ${timeoutMs} ms`));
      });
      committed.finally(() => timer.cancel()).then(resolve, reject);
    });
  }

  /** How long the client must wait before it gets more records, because it is over `consumer_byte_rate`. */
  get throttleMs(): number {
    const { quotas } = this.components;
    const quota = quotas?.of(this.context)?.consumer_byte_rate;
    return quota === undefined ? 0 : quotas!.throttleMs(quota);
  }

  /** The connection is not muted, because its workers must still renew and settle the leases that they hold. */
  charge(name: 'consumer_byte_rate' | 'producer_byte_rate', bytes: number): void {
    const { quotas, metrics } = this.components;
    if (name === 'consumer_byte_rate') metrics.bytesOut += bytes;
    const quota = quotas?.of(this.context)?.[name];
    if (quota !== undefined && bytes > 0) quotas!.count(quota, quotas!.charge(quota, bytes));
  }
}
