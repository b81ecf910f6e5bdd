import type { AnyApi } from '@trunkline/kafka-protocol';
import type { PeerRequest, PeerResponse } from './peers.js';

/**
 * Sends requests to the active controller, and follows it when it moves. If this node is the controller, no socket is
 * used.
 *
 * Delivery is at least once: a request is repeated when a connection closes or another controller takes over. Send only
 * requests that are idempotent or fenced by epochs.
 */
export interface ControllerChannel {
  /**
   * Sends a request to the active controller. NOT_CONTROLLER is retried and never returned. Rejects with ApiError
   * REQUEST_TIMED_OUT if no controller responds within `timeoutMs`.
   */
  request<A extends AnyApi>(api: A, request: PeerRequest<A>, timeoutMs: number): Promise<PeerResponse<A>>;
}
