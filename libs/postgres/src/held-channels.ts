import { type BackoffPolicy, type Clock, type Logger, backoffDelayMs } from '@trunkline/kernel';

const BACKOFF: BackoffPolicy = { initialMs: 20, maxMs: 1_000 };

interface Hold {
  readonly error: string;
  readonly failedAtMs: number;
  readonly failures: number;
  readonly backoffMs: number;
  /** How long the failed send kept the relay waiting. */
  readonly tookMs: number;
}

/** The topics and queues that an outbox currently cannot send to, and when to retry each. */
export class HeldChannels {
  readonly #holds = new Map<string, Hold>();

  constructor(
    private readonly clock: Clock,
    private readonly logger: Logger,
  ) {}

  get names(): readonly string[] {
    return [...this.#holds.keys()];
  }

  /** The latest error of the channel that has been held longest. */
  get firstError(): string | undefined {
    return this.#holds.values().next().value?.error;
  }

  /**
   * The channels to retry now. While other channels have a backlog, one that fails slowly gets at most half of the
   * relay's time.
   */
  due(hasBacklog: boolean): readonly string[] {
    const nowMs = this.clock.monotonicMs();
    return [...this.#holds]
      .filter(([, { failedAtMs, backoffMs, tookMs }]) => nowMs - failedAtMs >= backoffMs + (hasBacklog ? tookMs : 0))
      .map(([channel]) => channel);
  }

  hold(channel: string, error: string, tookMs: number): void {
    const previous = this.#holds.get(channel);
    if (previous === undefined) this.logger.error('the outbox cannot send to a channel; retrying', { channel, error });
    const failures = (previous?.failures ?? 0) + 1;
    const backoffMs = backoffDelayMs(BACKOFF, failures);
    this.#holds.set(channel, { error, failedAtMs: this.clock.monotonicMs(), failures, backoffMs, tookMs });
  }

  release(channel: string): void {
    if (this.#holds.delete(channel)) this.logger.info('the outbox can send to a channel again', { channel });
  }
}
