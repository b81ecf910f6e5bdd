import { once } from 'node:events';
import { type AddressInfo, createServer } from 'node:net';

/** A port that the demo needs, and the environment variable that overrides it. */
export interface RequiredPort {
  readonly service: string;
  readonly variable: string;
  readonly port: number;
}

/** Returns an error message for each port that cannot be bound. */
export async function unavailablePorts(host: string, ports: readonly RequiredPort[]): Promise<string[]> {
  const problems: string[] = [];
  for (const { service, variable, port } of ports) {
    const code = await tryToListen(host, port);
    if (code === undefined) continue;
    const description = code === 'EADDRINUSE' ? 'is in use' : `cannot be used (${code})`;
    problems.push(
      `port ${port} for ${service} ${description}: choose another with ${variable}=${port + 10_000} npm start`,
    );
  }
  return problems;
}

/** Holds `preferred`, or else a free port, so that pages can link to a server before it starts. */
export async function reservePort(
  host: string,
  preferred: number,
): Promise<{ port: number; release(): Promise<void> }> {
  const server = createServer((socket) => socket.destroy());
  await once(server.listen(preferred, host), 'listening').catch(() => once(server.listen(0, host), 'listening'));
  return { port: (server.address() as AddressInfo).port, release: () => server[Symbol.asyncDispose]() };
}

function tryToListen(host: string, port: number): Promise<string | undefined> {
  return new Promise((resolve) => {
    const server = createServer();
    server.once('error', (reason: NodeJS.ErrnoException) => resolve(reason.code ?? reason.message));
    server.listen(port, host, () => server.close(() => resolve(undefined)));
  });
}
