import { type Delivery, HEADER, waitAtMost } from '@trunkline/bus/engine';
import type { ClientPorts } from '@trunkline/kafka-client';
import { EMPTY_BYTES, asError } from '@trunkline/kernel';
import type { Publisher } from './publisher.js';

const FLUSH_TIMEOUT_MS = 5_000;

/** Lets a responder give up its partitions while requests are running. See `SubscriptionOptions.isRequests`. */
export class RequestHandover {
  readonly #writes = new Set<Promise<void>>();

  constructor(
    private readonly ports: Pick<ClientPorts, 'clock' | 'logger'>,
    private readonly publisher: Pick<Publisher, 'publish'>,
  ) {}

  /**
   * Appends a copy of a request that this responder cannot finish. The group has already committed past the original,
   * so no other responder would receive it.
   */
  readonly requeue = ({ channel, partition, offset, key, value, headers }: Delivery): void => {
    const marked = new Map(headers).set(HEADER.requeued, EMPTY_BYTES);
    const copy = { channel, partition, ...(key !== null && { key }), value, headers: marked, isCopy: true };
    const write = this.publisher
      .publish([copy])
      .catch((reason: unknown) => {
        const text = `${channel}: failed to pass an unfinished request to another responder; its caller will time out`;
        this.ports.logger.warn(text, { partition, offset, error: asError(reason).message });
      })
      .finally(() => this.#writes.delete(write));
    this.#writes.add(write);
  };

  /** Waits for the requeued requests to be written. */
  async flush(): Promise<void> {
    if (this.#writes.size > 0) await waitAtMost(this.ports.clock, FLUSH_TIMEOUT_MS, Promise.all(this.#writes));
  }
}
