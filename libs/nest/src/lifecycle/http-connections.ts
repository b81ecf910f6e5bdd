import { Server } from 'node:http';
import { Server as SecureServer } from 'node:https';

const SWEEP_MS = 50;

/**
 * Closes the connections of a closing HTTP server as they become idle. Node does that only once, in `close()`. A stream of
 * events that ends later leaves a kept-alive connection, on which its browser reconnects indefinitely.
 *
 * Returns a function that stops it.
 */
export function sweepIdleConnections(server: unknown): () => void {
  if (!(server instanceof Server || server instanceof SecureServer)) return () => {};
  const timer = setInterval(() => server.listening || server.closeIdleConnections(), SWEEP_MS).unref();
  return () => clearInterval(timer);
}
