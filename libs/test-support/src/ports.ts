import { type Socket, createSocket } from 'node:dgram';
import { once } from 'node:events';
import { createServer } from 'node:net';

/** Below the ephemeral range, from which any outgoing connection may take a port while its server is not listening. */
const FIRST_PORT = 12_000;
const PORT_COUNT = 7_000;
const ATTEMPTS = 100;
const HOST = '127.0.0.1';

/** Finds a TCP port that is free, and that no other test gets while this process lives. */
export function freePort(): Promise<number> {
  return freePorts(1);
}

/** Like {@link freePort} for `count` consecutive ports. Returns the first. */
export async function freePorts(count: number): Promise<number> {
  for (let attempt = 0; attempt < ATTEMPTS; attempt++) {
    const first = FIRST_PORT + Math.floor(Math.random() * (PORT_COUNT - count));
    const locks = await Promise.all(Array.from({ length: count }, (_, index) => reserve(first + index)));
    if (!locks.includes(undefined)) return first;
    for (const lock of locks) lock?.close();
  }
  throw new Error(`no ${count} consecutive free ports between ${FIRST_PORT} and ${FIRST_PORT + PORT_COUNT}`);
}

/** The UDP port with the same number is the lock between processes. The system releases it when its holder exits. */
async function reserve(port: number): Promise<Socket | undefined> {
  const lock = createSocket('udp4').unref();
  try {
    await once(lock.bind(port, HOST), 'listening');
    const server = createServer().listen(port, HOST);
    await once(server, 'listening');
    await once(server.close(), 'close');
    return lock;
  } catch {
    lock.close();
    return undefined;
  }
}
