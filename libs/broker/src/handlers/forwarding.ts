import type { AnyApi } from '@trunkline/protocol';
import type { RequestContext } from '../server/request-context.js';

/** Whom a request that changes metadata may be handed to. */
export interface Forwarding {
  /** What the active controller answers to a client's request of this version. Rejects with an ApiError. */
  forward(api: AnyApi, request: unknown, context: RequestContext): Promise<unknown>;
}
