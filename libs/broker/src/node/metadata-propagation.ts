import type { Clock, NodeId } from '@trunkline/kernel';
import type { BrokerLiveness, MetadataImage } from '@trunkline/broker-metadata';

interface Waiting {
  /** The last offset that has to be applied. */
  readonly offset: number;
  readonly done: () => void;
}

/**
 * Delays the response to a metadata change until every live broker has applied it, so that the client's next request
 * sees the change on any broker. This is best effort: the wait for a silent or slow broker is bounded.
 */
export class MetadataPropagation {
  readonly #waiting = new Set<Waiting>();

  constructor(
    private readonly self: NodeId,
    private readonly clock: Clock,
    private readonly image: () => MetadataImage,
  ) {}

  /** Resolves when live brokers have applied everything below `endOffset`, or after `limitMs`. */
  wait(endOffset: number, liveness: BrokerLiveness, limitMs: number): Promise<void> {
    if (this.#isApplied(endOffset - 1, liveness)) return Promise.resolve();
    return new Promise((resolve) => {
      const waiting: Waiting = {
        offset: endOffset - 1,
        done: () => {
          timeout.cancel();
          this.#waiting.delete(waiting);
          resolve();
        },
      };
      const timeout = this.clock.after(limitMs, waiting.done);
      this.#waiting.add(waiting);
    });
  }

  /** Rechecks the waiters after a broker has applied more, or has become suspect. */
  recheck(liveness: BrokerLiveness): void {
    for (const waiting of this.#waiting) if (this.#isApplied(waiting.offset, liveness)) waiting.done();
  }

  /** Releases all waiters, because this node is no longer the active controller. */
  releaseAll(): void {
    for (const waiting of this.#waiting) waiting.done();
  }

  #isApplied(offset: number, liveness: BrokerLiveness): boolean {
    for (const { id, fenced } of this.image().brokers.values()) {
      if (fenced || id === this.self || liveness.isSuspect(id)) continue;
      if (liveness.metadataOffset(id) < offset) return false;
    }
    return true;
  }
}
