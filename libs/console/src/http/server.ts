import { once } from 'node:events';
import { type Server, createServer } from 'node:http';
import { type AddressInfo, isIP } from 'node:net';
import { randomToken } from './access.js';
import { ConsoleHandler, type HandlerOptions } from './handler.js';

export interface ConsoleServerOptions extends Omit<HandlerOptions, 'token'> {
  /** 0 picks a free port. */
  readonly port: number;
  /** Falls back to a free port if `port` is in use. */
  readonly mayChangePort?: boolean;
  /** Default: 127.0.0.1. */
  readonly host?: string | undefined;
  /** Default: a random one. */
  readonly token?: string | undefined;
}

export interface ConsoleServer {
  /** Such as `http://127.0.0.1:4100`. */
  readonly origin: string;
  readonly token: string;
  /** A link that logs in. */
  readonly loginUrl: string;
  close(): Promise<void>;
}

/** Serves the console on a port of its own. */
export async function startConsoleServer(options: ConsoleServerOptions): Promise<ConsoleServer> {
  const { host = '127.0.0.1', token = randomToken() } = options;
  const allowedHosts = [...(options.allowedHosts ?? []), ...(isIP(host) === 0 ? [host] : [])];
  const handler = new ConsoleHandler({ ...options, token, allowedHosts });
  const server = createServer((request, response) => void handler.handle(request, response));
  try {
    await listen(server, host, options);
  } catch (reason) {
    handler.close();
    throw reason;
  }
  const origin = `http://${linkHost(host)}:${(server.address() as AddressInfo).port}`;
  return {
    origin,
    token,
    loginUrl: `${origin}/?token=${encodeURIComponent(token)}`,
    async close() {
      handler.close();
      const closed = new Promise((resolve) => server.close(resolve));
      server.closeAllConnections();
      await closed;
    },
  };
}

async function listen(server: Server, host: string, { port, mayChangePort }: ConsoleServerOptions): Promise<void> {
  try {
    await once(server.listen(port, host), 'listening');
  } catch (reason) {
    if (mayChangePort !== true || (reason as NodeJS.ErrnoException).code !== 'EADDRINUSE') throw reason;
    await once(server.listen(0, host), 'listening');
  }
}

function linkHost(host: string): string {
  if (host === '0.0.0.0' || host === '::') return '127.0.0.1';
  return isIP(host) === 6 ? `[${host}]` : host;
}
