import { spawnSync } from 'node:child_process';
import { createHash } from 'node:crypto';
import { existsSync, mkdtempSync, rmSync } from 'node:fs';
import net from 'node:net';
import { networkInterfaces, tmpdir } from 'node:os';
import { join } from 'node:path';
import { afterEach, describe, expect, it, jest } from '@jest/globals';
import type { Address, Link, Listener } from '@trunkline/kernel';
import { itUnless, whyNotPosix } from '@trunkline/test-support';
import { mergeSmall } from './node-link.js';
import { NodeNetwork } from './node-network.js';
import { receivesIntoSlabs } from './slab-receive.js';

/** A busy machine can pause the process for seconds, after which timers fire before sockets are polled. */
const CONNECT_TIMEOUT_MS = 20_000;

const listeners: Listener[] = [];
const links: Link[] = [];
afterEach(async () => {
  for (const link of links.splice(0)) link.destroy();
  for (const listener of listeners.splice(0)) await listener.close();
});

/** A receiver that keeps every view it is given, as a log's tail cache does. */
class Receiver {
  readonly views: Uint8Array[] = [];
  readonly hashes: string[] = [];
  bytes = 0;
  drains = 0;
  closes = 0;
  #changed: () => void = () => {};

  constructor(readonly link: Link) {
    links.push(link);
    link.open({
      data: (bytes) => {
        this.views.push(bytes);
        this.hashes.push(hash(bytes));
        this.bytes += bytes.byteLength;
        this.#changed();
      },
      drained: () => {
        this.drains += 1;
        this.#changed();
      },
      closed: () => {
        this.closes += 1;
        this.#changed();
      },
    });
  }

  async until(condition: () => boolean): Promise<void> {
    while (!condition()) await new Promise<void>((resolve) => (this.#changed = resolve));
  }

  get received(): Buffer {
    return Buffer.concat(this.views);
  }
}

const hash = (bytes: Uint8Array): string => createHash('sha1').update(bytes).digest('hex');
const tile = Buffer.from(Array.from({ length: 64_007 }, (_, at) => (at * 7 + (at >> 8)) & 0xff));
const pattern = (length: number): Buffer => Buffer.alloc(length, tile);
const tick = (): Promise<void> => new Promise((resolve) => setImmediate(resolve));

async function pair(
  network: NodeNetwork,
  at: Address = { host: '127.0.0.1', port: 0 },
): Promise<[Receiver, Receiver, Address]> {
  let accepted: (receiver: Receiver) => void;
  const server = new Promise<Receiver>((resolve) => (accepted = resolve));
  const listener = await network.listen(at, (link) => accepted(new Receiver(link)));
  listeners.push(listener);
  const client = new Receiver(await network.connect(listener.address, CONNECT_TIMEOUT_MS));
  return [client, await server, listener.address];
}

it('a link reads into the buffer that its receiver supplies, and reads the overflow elsewhere', async () => {
  const network = new NodeNetwork();
  const sent = pattern(300_010);
  const listener = await network.listen({ host: '127.0.0.1', port: 0 }, (link) =>
    new Receiver(link).link.write([sent]),
  );
  listeners.push(listener);
  const memory = Buffer.alloc(300_000);
  let client: Receiver | undefined = undefined;
  const room = (): Uint8Array | undefined => {
    const filled = client?.bytes ?? 0;
    return filled < memory.length ? memory.subarray(filled) : undefined;
  };
  client = new Receiver(await network.connect(listener.address, CONNECT_TIMEOUT_MS, { borrows: true, room }));
  await client.until(() => client.bytes === sent.length);
  expect(hash(memory)).toBe(hash(sent.subarray(0, memory.length)));
  expect(hash(client.received)).toBe(hash(sent));
});

it('the links that were written to in one tick are flushed in the order of their first writes', async () => {
  const network = new NodeNetwork();
  const [[toWorker, worker], [toSender]] = [await pair(network), await pair(network)];
  const write = jest.spyOn(net.Socket.prototype, 'write');
  toSender.link.write([Buffer.from('ack 1')]);
  toWorker.link.write([Buffer.from('jobs')]);
  toSender.link.write([Buffer.from(', ack 2')]);
  await worker.until(() => worker.bytes > 0);
  const written = write.mock.calls.map(([chunk]) => String(chunk));
  write.mockRestore();
  expect(written).toEqual(['ack 1, ack 2', 'jobs']);
});

describe.each(['slab', 'data'] as const)('a link that receives by %s', (receive) => {
  const network = new NodeNetwork({ receive });

  it('carries bytes both ways, in order', async () => {
    const [client, server] = await pair(network);
    client.link.write([Buffer.from('to '), Buffer.from('server')]);
    server.link.write([Buffer.from('to client')]);
    await server.until(() => server.bytes === 9);
    await client.until(() => client.bytes === 9);
    expect(server.received.toString()).toBe('to server');
    expect(client.received.toString()).toBe('to client');
  });

  it('never overwrites memory that it has passed to the receiver', async () => {
    const [client, server] = await pair(network);
    const bytes = pattern(8 * 1024 * 1024);
    for (let at = 0, step = 1; at < bytes.length; at += step, step = (step * 3 + 1) % 90_000) {
      client.link.write([bytes.subarray(at, at + step)]);
      if (client.link.pendingBytes > 512 * 1024) await client.until(() => client.link.pendingBytes === 0);
    }
    await server.until(() => server.bytes === bytes.length);
    expect(server.received.equals(bytes)).toBe(true);
    expect(server.views.map(hash)).toEqual(server.hashes);
  });

  it('keeps the data of different connections separate', async () => {
    const receivers: Receiver[] = [];
    const listener = await network.listen({ host: '127.0.0.1', port: 0 }, (link) => receivers.push(new Receiver(link)));
    listeners.push(listener);
    const clients = await Promise.all(
      Array.from({ length: 20 }, () => network.connect(listener.address, CONNECT_TIMEOUT_MS)),
    );
    clients.forEach((link, at) => {
      new Receiver(link);
      for (let n = 0; n < 50; n++) link.write([Buffer.alloc(1000 + at, at)]);
    });
    const all = (): number => receivers.reduce((sum, receiver) => sum + receiver.bytes, 0);
    const wanted = clients.reduce((sum, _, at) => sum + 50 * (1000 + at), 0);
    while (all() < wanted) await tick();
    for (const { received } of receivers)
      expect(received.equals(Buffer.alloc(50 * (1000 + received[0]!), received[0]!))).toBe(true);
  });

  it('applies backpressure while paused, and continues after resume', async () => {
    const [client, server] = await pair(network);
    server.link.pause();
    const half = 16 * 1024 * 1024;
    const bytes = pattern(2 * half);
    // A socket under Wine accepts one write of any size, so only the second write is certain to be pending.
    client.link.write([bytes.subarray(0, half)]);
    await tick();
    const earlierDrains = client.link.pendingBytes === 0 ? client.drains : 0;
    client.link.write([bytes.subarray(half)]);
    await tick();
    expect(client.link.pendingBytes).toBeGreaterThanOrEqual(half);
    expect(client.drains).toBe(earlierDrains);
    server.link.resume();
    await server.until(() => server.bytes === bytes.length);
    await client.until(() => client.drains === earlierDrains + 1);
    expect(client.link.pendingBytes).toBe(0);
    expect(hash(server.received)).toBe(hash(bytes));
  });

  it('sends pending data before it ends, and notifies both sides once', async () => {
    const [client, server] = await pair(network);
    client.link.write([pattern(300_000)]);
    client.link.end();
    client.link.write([Buffer.from('too late')]);
    await server.until(() => server.closes === 1);
    await client.until(() => client.closes === 1);
    expect(server.bytes).toBe(300_000);
    client.link.end();
    client.link.destroy();
    server.link.write([Buffer.from('nobody hears')]);
    await tick();
    expect([client.closes, server.closes]).toEqual([1, 1]);
  });

  it('reports a peer that disconnects abruptly', async () => {
    const [client, server] = await pair(network);
    server.link.write([pattern(1000)]);
    client.link.destroy();
    await server.until(() => server.closes === 1);
    await client.until(() => client.closes === 1);
  });

  it('reports the remote address', async () => {
    const [client, server, address] = await pair(network);
    expect(server.link.remote).toMatch(/^127\.0\.0\.1:\d+$/);
    expect(client.link.remote).toBe(`127.0.0.1:${'port' in address ? address.port : 0}`);
  });
});

describe('listening', () => {
  const network = new NodeNetwork();

  it('receives into slabs on this Node', async () => {
    expect(await receivesIntoSlabs()).toBe(true);
  });

  it('on localhost accepts both 127.0.0.1 and ::1', async () => {
    const listener = await network.listen({ host: 'localhost', port: 0 }, (link) => new Receiver(link));
    listeners.push(listener);
    const port = 'port' in listener.address ? listener.address.port : 0;
    const hasIpv6 = Object.values(networkInterfaces()).some((all) => all?.some(({ address }) => address === '::1'));
    for (const host of ['127.0.0.1', ...(hasIpv6 ? ['::1'] : [])]) {
      links.push(await network.connect({ host, port }, CONNECT_TIMEOUT_MS));
    }
  });

  it('on a port in use fails with EADDRINUSE, for localhost and for 127.0.0.1', async () => {
    const first = await network.listen({ host: 'localhost', port: 0 }, () => {});
    listeners.push(first);
    await expect(network.listen(first.address, () => {})).rejects.toMatchObject({ code: 'EADDRINUSE' });
    const { port } = first.address as { port: number };
    await expect(network.listen({ host: '127.0.0.1', port }, () => {})).rejects.toMatchObject({ code: 'EADDRINUSE' });
  });

  it('stops on close, and leaves accepted links open', async () => {
    const [client, server, address] = await pair(network);
    await listeners.pop()!.close();
    await expect(network.connect(address, CONNECT_TIMEOUT_MS)).rejects.toMatchObject({ code: 'ECONNREFUSED' });
    client.link.write([Buffer.from('still here')]);
    await server.until(() => server.bytes === 10);
  });

  itUnless(whyNotPosix('sockets'), 'on a Unix socket replaces a stale socket file, but not one in use', async () => {
    const dir = mkdtempSync(join(tmpdir(), 'trunkline-net-'));
    const path = join(dir, 'broker.sock');
    try {
      const [client, server] = await pair(network, { path });
      expect(server.link.remote).toBe('unix');
      client.link.write([Buffer.from('x')]);
      await server.until(() => server.bytes === 1);
      await expect(network.listen({ path }, () => {})).rejects.toMatchObject({ code: 'EADDRINUSE' });
      const code = `require('net').createServer().listen(process.argv[1], () => process.kill(process.pid, 'SIGKILL'))`;
      spawnSync(process.execPath, ['-e', code, `${path}2`]);
      expect(existsSync(`${path}2`)).toBe(true);
      await pair(network, { path: `${path}2` });
    } finally {
      rmSync(dir, { recursive: true, force: true });
    }
  });

  it('times out a connection attempt', async () => {
    const neverConnects = jest.spyOn(net, 'connect').mockReturnValue(new net.Socket());
    const attempt = network.connect({ host: '127.0.0.1', port: 9 }, 50);
    neverConnects.mockRestore();
    await expect(attempt).rejects.toMatchObject({
      code: 'ETIMEDOUT',
      message: 'connection to 127.0.0.1:9 timed out after 50 ms',
    });
  });
});

describe('small chunks', () => {
  it('are merged, large ones are unchanged, and the bytes stay the same', () => {
    const sizes = [1, 2, 300, 4, 5000, 6, 7, 8, 255, 256, 1];
    const chunks = sizes.map((size, at) => Buffer.alloc(size, at));
    const merged = mergeSmall(chunks);
    expect(merged.map(({ byteLength }) => byteLength)).toEqual([3, 300, 4, 5000, 276, 256, 1]);
    expect(Buffer.concat(merged).equals(Buffer.concat(chunks))).toBe(true);
    expect(merged[1]).toBe(chunks[2]);
  });
});

describe('the type of received bytes', () => {
  it.each([
    ['Buffer by default', {}, true],
    ['plain with plainBytes', { plainBytes: true }, false],
  ])('is %s', async (_, options, isBuffer) => {
    const [left, right] = await pair(new NodeNetwork(options));
    for (const side of [left, right]) side.link.write([pattern(10)]);
    for (const side of [left, right]) {
      await side.until(() => side.bytes === 10);
      expect(Buffer.isBuffer(side.views[0])).toBe(isBuffer);
    }
  });
});
