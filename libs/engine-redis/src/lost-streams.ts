import type { Clock, Logger } from '@trunkline/kernel';
import type { PartitionKeys } from './keys.js';

/** How long health describes a loss. It does not make a handler unhealthy, because a restart cannot undo it. */
const NOTICE_MS = 86_400_000;

/** The streams from which Redis has lost unfinished messages, for health. */
export class LostStreams {
  /** By stream key. */
  readonly #losses = new Map<string, { readonly channel: string; readonly untilMs: number }>();

  constructor(
    private readonly clock: Clock,
    private readonly logger: Logger,
  ) {}

  add({ channel, log }: PartitionKeys): void {
    this.#losses.set(log, { channel, untilMs: this.clock.monotonicMs() + NOTICE_MS });
  }

  /** Like `add`, but also logs a new loss. */
  addJobs(keys: PartitionKeys): void {
    if (!this.#streamsOf([keys.channel]).includes(keys.log))
      this.logger.error(
        `jobs were deleted or evicted from the stream ${keys.log}; each is cancelled instead of starting`,
      );
    this.add(keys);
  }

  noticeFor(channels: readonly string[]): string | undefined {
    if (this.#losses.size === 0) return undefined;
    const streams = this.#streamsOf(channels);
    return streams.length === 0 ? undefined : `Redis has lost messages of the stream ${streams.join(', ')}`;
  }

  #streamsOf(channels: readonly string[]): string[] {
    const nowMs = this.clock.monotonicMs();
    for (const [log, { untilMs }] of this.#losses) if (untilMs <= nowMs) this.#losses.delete(log);
    return [...this.#losses].flatMap(([log, { channel }]) => (channels.includes(channel) ? [log] : []));
  }
}
