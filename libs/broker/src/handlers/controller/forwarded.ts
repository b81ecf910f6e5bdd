import { ApiError, InvariantViolated } from '@trunkline/kernel';
import type { MetadataManager } from '@trunkline/broker-metadata';
import type { AdminGate } from '../../core/admin-gate.js';
import type { BrokerConfig } from '../../config/broker-config.js';
import type { ActiveController } from '../../node/active-controller.js';
import type { Forwarding } from '../../server/forwarding.js';
import type { AnyHandler } from '../../server/handler.js';
import type { RequestContext } from '../../server/request-context.js';

interface Dependencies {
  readonly config: BrokerConfig;
  readonly metadata: MetadataManager;
  readonly activeController: ActiveController;
  readonly forwarding: Forwarding;
  readonly adminGate: AdminGate;
}

/** A handler whose requests are served by the active controller, whichever broker receives them (KIP-590). */
export interface ForwardedHandler<Components> extends AnyHandler<Components> {
  /** Handles a request as the active controller. Throws NOT_CONTROLLER if this node has lost that role. */
  readonly decide: AnyHandler<Components>['handle'];
}

/**
 * Makes an admin handler available on any broker: the active controller handles the request, and other nodes forward
 * it. The response waits, for a bounded time, until live brokers have applied the change (see `MetadataPropagation`),
 * so the client's next request sees it on any broker.
 */
export function forwarded<Inner>(inner: AnyHandler<Inner>): ForwardedHandler<Inner & Dependencies> {
  const decide = async (
    request: unknown,
    components: Inner & Dependencies,
    context: RequestContext,
  ): Promise<unknown> => {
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
      return components.adminGate.run(async () => {
        if (components.metadata.role.isActive) {
          try {
            return await decide(request, components, context);
          } catch (reason) {
            if (!isNotController(reason)) throw reason;
          }
        }
        return components.forwarding.forward(inner.api, request, context);
      });
    },
    failed: (request, error, context) => inner.failed(request, error, context),
  };
}

/** Whether a handler's requests are served by the active controller. */
export function isForwarded<Components>(handler: AnyHandler<Components>): handler is ForwardedHandler<Components> {
  return 'decide' in handler;
}

function isNotController(reason: unknown): boolean {
  return reason instanceof ApiError && !(reason instanceof InvariantViolated) && reason.code === 'NOT_CONTROLLER';
}
