import { ApiError, InvariantViolated } from '@trunkline/kernel';
import type { Parts } from '../parts.js';
import type { AnyHandler } from '../server/handler.js';
import type { RequestContext } from '../server/request-context.js';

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
  const decide = async (request: unknown, parts: Parts, context: RequestContext): Promise<unknown> => {
    const before = parts.metadata.image.endOffset;
    const answer = await inner.handle(request, parts, context);
    if (parts.metadata.image.endOffset !== before) await parts.activeController.appliedEverywhere();
    return answer;
  };
  return {
    ...inner,
    decide,
    handle: async (request, parts, context) => {
      if (parts.config.cluster.isAlone) return inner.handle(request, parts, context);
      if (parts.metadata.role.isActive) {
        try {
          return await decide(request, parts, context);
        } catch (reason) {
          if (!isMoved(reason)) throw reason;
        }
      }
      return parts.forwarding.forward(inner.api, request, context);
    },
    failed: (request, error, context) => inner.failed(request, error, context),
  };
}

/** Whether a handler's requests are served by the active controller. */
export function isForwarded(handler: AnyHandler): handler is ForwardedHandler {
  return 'decide' in handler;
}

function isMoved(reason: unknown): boolean {
  return reason instanceof ApiError && !(reason instanceof InvariantViolated) && reason.code === 'NOT_CONTROLLER';
}
