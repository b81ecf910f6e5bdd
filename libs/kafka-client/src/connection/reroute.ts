import { KafkaError } from '../error.js';
import type { ManagedConnection } from './managed-connection.js';
import type { Node } from './node.js';
import { isInterruptible, isRecoverable } from './request-kinds.js';

/** Replaces the direct connections to an unreachable broker, so that they reconnect through another broker. */
export function moveToRelay(node: Node): void {
  for (const connection of node.connections.values()) {
    if (connection.isRelayed) continue;
    if (!connection.isConnected) {
      if (connection.expectedAtMs < Infinity) connection.connectNow(); // Replaces an attempt, but not a backoff.
    } else if (inFlightOf(connection).every((request) => request.settled || isRecoverable(request))) {
      connection.reconnect(new KafkaError('TIMED_OUT', `broker ${node.nodeId} is unreachable; trying a relay`));
    }
  }
}

/** Replaces the relayed connections to a reachable broker. Returns false if one has to finish a request first. */
export function moveFromRelay(node: Node): boolean {
  let isDone = true;
  for (const connection of node.connections.values()) {
    if (!connection.isRelayed) continue;
    if (!connection.isConnected) connection.connectNow();
    else if (!inFlightOf(connection).every(isInterruptible)) isDone = false;
    else
      connection.reconnect(new KafkaError('DISCONNECTED', `broker ${node.nodeId} is reachable without a relay again`));
  }
  return isDone;
}

function inFlightOf({ connection }: ManagedConnection): ManagedConnection['requests'] {
  return connection?.progress.requests ?? [];
}
