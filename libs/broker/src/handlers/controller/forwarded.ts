import { ApiError, InvariantViolated } from '@trunkline/kernel';
import type { BrokerComponents } from '../../components.js';
import type { AnyHandler } from '../../server/handler.js';
import type { RequestContext } from '../../server/request-context.js';

/** A handler whose requests are served by the active controller, whichever broker receives them (KIP-590). */
export interface ForwardedHandler extends AnyHandler {
  /** Handles a request as the active controller. Throws NOT_CONTROLLER if this node has lost that role. */
  readonly decide: AnyHandler['handle'];
}

/**
 * Makes an admin handler available on any broker: the active controller handles the request, and other nodes forward
 * it. The response waits, for a bounded time, until live brokers have applied the change (see `MetadataPropagation`),
 * so the client's next request sees it on any broker.
 */
export function forwarded(inner: AnyHandler): ForwardedHandler {
  const decide = async (request: unknown, components: BrokerComponents, context: RequestContext): Promise<unknown> => {
    const before = components.metadata.image.endOffset;
    const response = await inner.handle(request, components, context);
    if (components.metadata.image.endOffset !== before) await components.activeController.waitForPropagation();
    return response;
  };
  return {
    ...inner,
    decide,
    handle: async (request, components, context) => {
      if (components.config.cluster.isAlone) return inner.handle(request, components, context);
      if (components.metadata.role.isActive) {
        try {
          return await decide(request, components, context);
        } catch (reason) {
          if (!isNotController(reason)) throw reason;
        }
      }
      return components.forwarding.forward(inner.api, request, context);
    },
    failed: (request, error, context) => inner.failed(request, error, context),
  };
}

/** Whether a handler's requests are served by the active controller. */
export function isForwarded(handler: AnyHandler): handler is ForwardedHandler {
  return 'decide' in handler;
}

function isNotController(reason: unknown): boolean {
  return reason instanceof ApiError && !(reason instanceof InvariantViolated) && reason.code === 'NOT_CONTROLLER';
}
