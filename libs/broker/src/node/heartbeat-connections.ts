import type { NodeId } from '@trunkline/kernel';
import type { RequestContext } from '../server/request-context.js';

/**
 * Tracks the connection that carries each broker's heartbeats. A killed process closes its connections immediately,
 * long before its session expires, so a closed connection is an early sign of failure.
 */
export class HeartbeatConnections {
  readonly #connections = new Map<NodeId, number>();

  constructor(private readonly ended: (brokerId: NodeId) => void) {}

  /** Records the connection of a heartbeat. Only the latest connection counts. */
  record(brokerId: NodeId, { connectionId, closed }: Pick<RequestContext, 'connectionId' | 'closed'>): void {
    if (this.#connections.get(brokerId) === connectionId) return;
    this.#connections.set(brokerId, connectionId);
    const onClosed = (): void => {
      if (this.#connections.get(brokerId) !== connectionId) return;
      this.#connections.delete(brokerId);
      this.ended(brokerId);
    };
    if (closed.aborted) onClosed();
    else closed.addEventListener('abort', onClosed, { once: true });
  }
}
