import { createServer } from 'node:http';
import type { Broker } from '@trunkline/broker';
import type { Logger } from '@trunkline/kernel';
import type { HttpSettings } from '../settings.js';
import { httpRoutes } from './routes.js';

/**
 * Listens for health checks and scrapes.
 *
 * A port that is in use fails the start only if it was configured. With the default port, a second broker on the same
 * machine logs a warning and runs without HTTP.
 */
export async function serveHttp(
  broker: Broker,
  { host, port, explicit }: HttpSettings,
  logger: Logger,
  connectionsMax: number,
): Promise<{ close(): Promise<void> } | undefined> {
  const timeouts = { requestTimeout: 10_000, headersTimeout: 5_000, connectionsCheckingInterval: 1_000 };
  const server = createServer(timeouts, httpRoutes(broker, logger));
  server.maxConnections = connectionsMax;
  try {
    await new Promise<void>((resolve, reject) => {
      server.once('error', reject);
      server.listen({ host: host === '' ? undefined : host, port }, resolve);
    });
  } catch (error) {
    const why = error instanceof Error ? error.message : String(error);
    const text = `cannot serve health and metrics: ${why}; choose another address with --http HOST:PORT (http.listener), or use --http off`;
    if (explicit) throw Object.assign(new Error(text, { cause: error }), { name: 'StartFault' });
    logger.warn(text);
    return undefined;
  }
  server.removeAllListeners('error');
  server.on('error', (error) => logger.warn(`http: ${error.message}`));
  const bound = server.address();
  if (bound !== null && typeof bound !== 'string') {
    const shown = host === '' ? bound.address : host;
    logger.info(`health and metrics on http://${shown.includes(':') ? `[${shown}]` : shown}:${bound.port}`);
  }
  return {
    close: () =>
      new Promise((resolve) => {
        server.close(() => resolve());
        server.closeAllConnections();
      }),
  };
}
