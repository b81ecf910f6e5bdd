import { type Socket, connect, createServer } from 'node:net';
import { freePort } from '@trunkline/test-support';

export interface TcpRelay {
  readonly port: number;
  /** Closes all connections, and rejects new ones. */
  cut(): void;
  restore(): Promise<void>;
}

/** Forwards connections to a port on loopback. */
export async function startTcpRelay(targetPort: number): Promise<TcpRelay> {
  const port = await freePort();
  const sockets = new Set<Socket>();
  const forward = (from: Socket, to: Socket): void => {
    sockets.add(from.on('error', () => {}).on('close', () => to.destroy()));
    from.pipe(to);
  };
  const listener = createServer((client) => {
    const upstream = connect(targetPort, '127.0.0.1');
    forward(client, upstream);
    forward(upstream, client);
  });
  const restore = (): Promise<void> => new Promise((resolve) => listener.listen(port, '127.0.0.1', resolve));
  const cut = (): void => {
    for (const socket of sockets) socket.destroy();
    listener.close();
  };
  await restore();
  return { port, cut, restore };
}
