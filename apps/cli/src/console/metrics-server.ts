import { once } from 'node:events';
import { createServer } from 'node:http';
import type { AddressInfo } from 'node:net';
import { Registry } from 'prom-client';
import type { Session } from '../core/session.js';
import { portError } from './port.js';

/** Serves a new registry at `/metrics`, and nothing else, until the command ends. */
export async function serveMetrics(
  session: Session,
  host: string,
  port: number,
): Promise<{ readonly registry: Registry; readonly port: number }> {
  const registry = new Registry();
  const server = createServer(({ method, url = '' }, response) => {
    if (url.split('?', 1)[0] !== '/metrics') return void response.writeHead(404).end('The metrics are at /metrics.\n');
    if (method !== 'GET' && method !== 'HEAD') return void response.writeHead(405, { allow: 'GET, HEAD' }).end();
    registry.metrics().then(
      (text) => response.writeHead(200, { 'content-type': registry.contentType }).end(text),
      () => response.writeHead(500).end(),
    );
  });
  try {
    await once(server.listen(port, host), 'listening');
  } catch (reason) {
    throw portError(reason, port, '--metrics-port');
  }
  session.shutdown.addCleanup(async () => server.close().closeAllConnections());
  return { registry, port: (server.address() as AddressInfo).port };
}
