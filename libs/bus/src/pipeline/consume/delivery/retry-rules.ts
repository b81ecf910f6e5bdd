import type { BusContext } from '../../../core/context.js';
import type { Delivery } from '../../../core/engine.js';
import { errorSummary } from '../../../core/errors/error-text.js';
import { withJobRetry } from '../../../core/jobs/job-retry.js';
import type { HandledBy } from '../../../core/monitoring/observer.js';
import {
  type BackoffFunction,
  type HandlerRetryPolicy,
  BACKOFF_MS_MAX,
  retryDelayMs,
} from '../../../core/options/retry.js';

/** Decides the attempts and the backoff of each message of one handler. */
export class RetryRules {
  constructor(
    private readonly deps: Pick<BusContext, 'random' | 'logger'>,
    private readonly by: HandledBy,
    private readonly policy: HandlerRetryPolicy,
  ) {}

  policyOf({ headers }: Delivery): HandlerRetryPolicy {
    return this.by.kind === 'work' ? withJobRetry(this.policy, headers) : this.policy;
  }

  /** The delay after attempt number `attempt` has failed. */
  delayMs({ backoff, backoffFunction }: HandlerRetryPolicy, attempt: number, reason: unknown): number {
    const computed = backoffFunction && this.#call(backoffFunction, attempt, reason);
    return computed ?? retryDelayMs(backoff, attempt, this.deps.random);
  }

  #call(backoff: BackoffFunction, attempt: number, reason: unknown): number | undefined {
    let problem: string;
    try {
      const delayMs: unknown = backoff(attempt, reason);
      if (typeof delayMs === 'number' && delayMs >= 0 && delayMs <= BACKOFF_MS_MAX) return delayMs;
      if (delayMs instanceof Promise) delayMs.catch(() => {});
      problem = `returned ${String(delayMs)} instead of a number from 0 to ${BACKOFF_MS_MAX}`;
    } catch (thrown) {
      problem = `threw ${errorSummary(thrown)}`;
    }
    this.deps.logger.error(`${this.by.kind} ${this.by.channel}: retry.backoff ${problem}; using the default backoff`);
    return undefined;
  }
}
