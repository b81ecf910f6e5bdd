import type { AsyncContext, Runtime } from '@trunkline/kernel';
import type { Deliver, EngineCapabilities, OutgoingMessage } from '../../core/engine.js';
import { hasHeaderSpace } from '../../core/messages/header-space.js';
import { HEADER, idHeader } from '../../core/messages/headers.js';
import type { BusLimits } from '../../core/options/limits.js';
import { type Identified, idOf } from '../../core/messages/message-ids.js';
import { DeliveredMessage, type Message } from '../../core/messages/message.js';
import type { SendOptions } from '../../core/options/send-options.js';

const NAME_BYTES = HEADER.rootId.length + HEADER.causeId.length;

/** Passes the ids and the propagated headers of the message that is being handled on to the messages that its handler sends. */
export class FlowIds {
  readonly #handling: AsyncContext | undefined;
  readonly #runtime: Runtime;

  constructor(
    { runtime }: Pick<EngineCapabilities, 'runtime'>,
    private readonly limits: Pick<BusLimits, 'maxHeaders' | 'maxHeaderBytes'>,
    readonly isEnabled: boolean,
    private readonly propagated: readonly string[] = [],
  ) {
    this.#runtime = runtime;
    this.#handling = isEnabled || propagated.length > 0 ? runtime.handling : undefined;
  }

  /**
   * Makes each delivery the cause of all that is sent while it is handled. The engine gives it a scope of its own. A
   * responder is tracked even without flow ids, because a request to its own call borrows its slot.
   */
  tracking(deliver: Deliver, isResponder = false): Deliver {
    const handling = isResponder ? this.#runtime.handling : this.#handling;
    if (handling === undefined) return deliver;
    return (delivery) => {
      handling.enter(delivery);
      return deliver(delivery);
    };
  }

  /** Runs a batch handler. The bus cannot tell which of several messages causes a send, so then there is no cause. */
  inBatch<T>(messages: readonly Message[], run: () => T): T {
    if (this.#handling === undefined) return run();
    return this.#handling.run(messages.length === 1 ? messages[0] : undefined, run);
  }

  /** Adds the propagated headers to those of a send that starts now. A new flow has them too. */
  propagate({ cause }: SendOptions, to: Map<string, Uint8Array>): void {
    if (this.propagated.length === 0) return;
    const from = cause ?? (this.#handling?.current() as Identified | undefined);
    for (const name of this.propagated) {
      const value = from?.headers.get(name);
      if (value !== undefined) to.set(name, value);
    }
  }

  /** The cause of a send that starts now. */
  causeOf(options: SendOptions): Identified | undefined {
    return this.isEnabled ? this.deliveryOf(options) : undefined;
  }

  /** Like `causeOf`, but a stated cause counts even without flow ids. */
  deliveryOf({ cause, newFlow }: SendOptions): Identified | undefined {
    if (newFlow === true) return undefined;
    const found = cause ?? (this.#handling?.current() as Identified | undefined);
    return found instanceof DeliveredMessage ? found.delivery : found;
  }

  /**
   * Adds the ids to a complete message, whose headers must be a `Map`. They are left out if they could take it over a
   * limit. `hasOwnHeadersOnly` usually saves measuring them.
   */
  addTo(message: OutgoingMessage, cause: Identified | undefined, hasOwnHeadersOnly = false): void {
    if (cause === undefined) return;
    const causeId = idOf(cause);
    const rootId = idHeader(cause.headers, HEADER.rootId) ?? causeId;
    const idBytes = NAME_BYTES + rootId.byteLength + causeId.byteLength;
    if (!hasHeaderSpace(message, this.limits, idBytes, hasOwnHeadersOnly)) return;
    (message.headers as Map<string, Uint8Array>).set(HEADER.rootId, rootId).set(HEADER.causeId, causeId);
  }
}
