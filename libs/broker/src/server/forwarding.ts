import type { AnyApi } from '@trunkline/kafka-protocol';
import type { RequestContext } from './request-context.js';

/** Forwards requests that change metadata to the active controller. */
export interface Forwarding {
  /**
   * Resolves with the active controller's response, in the version of the client's request. Rejects with an ApiError.
   */
  forward(api: AnyApi, request: unknown, context: RequestContext): Promise<unknown>;
}
