/** How the file descriptors of the process are divided, so that no use can starve another. */
export interface DescriptorShares {
  /** Connections to the Kafka listeners. */
  readonly sockets: number;
  /** Connections to the health and metrics listener. */
  readonly httpSockets: number;
  /** Log segments, indexes and checkpoints. */
  readonly files: number;
}

const HTTP_SOCKETS_MAX = 256;

/** Divides `ulimit -n`. Files get at least a quarter, and whatever `max.connections` leaves over. */
export function descriptorShares(descriptors: number, connectionsMax: number): DescriptorShares {
  if (descriptors === Infinity) return { sockets: Infinity, httpSockets: HTTP_SOCKETS_MAX, files: Infinity };
  // For Node itself, listeners, directory locks, and connections to other nodes.
  const reserved = Math.min(256, Math.max(40, Math.floor(descriptors / 8)));
  const available = Math.max(16, descriptors - reserved);
  const httpSockets = Math.min(HTTP_SOCKETS_MAX, Math.ceil(available / 16));
  const sockets = Math.min(connectionsMax, Math.floor(available * 0.75) - httpSockets);
  return { sockets, httpSockets, files: available - httpSockets - sockets };
}
