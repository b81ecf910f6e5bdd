import type { Clock, Link } from '@trunkline/kernel';
import type { MemoryBudget } from './memory-budget.js';
import type { BrokerMetrics } from './metrics.js';

interface WriterHost {
  /** The budget of responses that peers have not read yet. */
  readonly responses: MemoryBudget;
  readonly metrics: BrokerMetrics;
  readonly clock: Clock;
}

/** Writes the frames of one connection, and accounts for those that its peer has not read. */
export class ResponseWriter {
  /** The bytes written since the link was last empty, as charged to the response budget. */
  unreadBytes = 0;
  unreadSinceMs = 0;
  #pendingBytes = 0;
  #lastReadMs: number;

  constructor(
    private readonly link: Link,
    private readonly host: WriterHost,
  ) {
    this.#lastReadMs = host.clock.monotonicMs();
  }

  write(chunks: readonly Uint8Array[], bytes: number): void {
    const { clock, responses, metrics } = this.host;
    this.link.write(chunks);
    if (this.unreadBytes === 0) this.unreadSinceMs = clock.monotonicMs();
    responses.take(bytes);
    this.unreadBytes += bytes;
    metrics.sentBytes += bytes;
    this.#pendingBytes = this.link.pendingBytes; // Newly written bytes must not look like a stalled reader.
    if (this.#pendingBytes === 0) this.#release();
  }

  /** Call when the link has sent everything. */
  drained(): void {
    this.#release();
    this.#lastReadMs = this.host.clock.monotonicMs();
  }

  /** How long the peer has read none of the pending bytes. Call it periodically. */
  stalledMs(nowMs: number): number {
    const { pendingBytes } = this.link;
    if (pendingBytes === 0 || pendingBytes < this.#pendingBytes) this.#lastReadMs = nowMs;
    this.#pendingBytes = pendingBytes;
    return nowMs - this.#lastReadMs;
  }

  /** Call when the link has closed. */
  close(): void {
    this.#release();
  }

  #release(): void {
    this.host.responses.give(this.unreadBytes);
    this.unreadBytes = 0;
  }
}
