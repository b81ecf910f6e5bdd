import type { Clock, Logger } from '@trunkline/kernel';

const BACKOFF_FIRST_MS = 20;
const BACKOFF_MAX_MS = 1_000;

interface Hold {
  readonly error: string;
  readonly failedAtMs: number;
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

  /** The channels to retry now. While others have a backlog, one that fails slowly gets at most half of the relay's time. */
  due(hasBacklog: boolean): readonly string[] {
    const nowMs = this.clock.monotonicMs();
    return [...this.#holds]
      .filter(([, { failedAtMs, backoffMs, tookMs }]) => nowMs - failedAtMs >= backoffMs + (hasBacklog ? tookMs : 0))
      .map(([channel]) => channel);
  }

  hold(channel: string, error: string, tookMs: number): void {
    const previous = this.#holds.get(channel);
    if (previous === undefined) this.logger.error('the outbox cannot send to a channel; retrying', { channel, error });
    const backoffMs = previous === undefined ? BACKOFF_FIRST_MS : Math.min(BACKOFF_MAX_MS, previous.backoffMs * 2);
    this.#holds.set(channel, { error, failedAtMs: this.clock.monotonicMs(), backoffMs, tookMs });
  }

  release(channel: string): void {
    if (this.#holds.delete(channel)) this.logger.info('the outbox no longer holds a channel', { channel });
  }
}
