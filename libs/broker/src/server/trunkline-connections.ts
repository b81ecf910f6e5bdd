import { EXTENSION_SOFTWARE_NAME } from '@trunkline/kafka-protocol';
import type { RequestContext } from './request-context.js';

/** This broker's connections from Trunkline's own client, whose responses may have fields that Kafka lacks. */
export class TrunklineConnections {
  /** The `closed` signal of each connection. */
  readonly #signals = new WeakSet<AbortSignal>();

  /** Handles the software that a connection names in ApiVersions. Later requests do not undo that. */
  identified(name: string, { closed }: RequestContext): void {
    if (name === EXTENSION_SOFTWARE_NAME) this.#signals.add(closed);
  }

  has({ closed }: RequestContext): boolean {
    return this.#signals.has(closed);
  }
}
