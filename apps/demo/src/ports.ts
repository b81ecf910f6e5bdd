import { once } from 'node:events';
import { type AddressInfo, createServer } from 'node:net';

/**
 * Reserves the port `preferred`, or a free port if that is taken, until `release` is called. Pages can then link to a
 * server before it starts.
 */
export async function reservePort(
  host: string,
  preferred: number,
): Promise<{ port: number; release(): Promise<void> }> {
  const server = createServer((socket) => socket.destroy());
  await once(server.listen(preferred, host), 'listening').catch(() => once(server.listen(0, host), 'listening'));
  return { port: (server.address() as AddressInfo).port, release: () => server[Symbol.asyncDispose]() };
}

/** Resolves with the error code if the port cannot be bound. */
export function tryToListen(host: string, port: number): Promise<string | undefined> {
  return new Promise((resolve) => {
    const server = createServer();
    server.once('error', (reason: NodeJS.ErrnoException) => resolve(reason.code ?? reason.message));
    server.listen(port, host, () => server.close(() => resolve(undefined)));
  });
}
