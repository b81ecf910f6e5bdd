import { type Socket, connect, createServer } from 'node:net';
import { afterEach, beforeEach, describe, expect, it } from '@jest/globals';
import { freePort, until } from '@trunkline/test-support';
import { Proxy, type Source } from '../e2e/cluster/proxy.js';

/** A Kafka request header with a client id. */
function header(clientId: string): Buffer {
  const bytes = Buffer.alloc(14 + clientId.length);
  bytes.writeInt16BE(clientId.length, 12);
  bytes.write(clientId, 14, 'latin1');
  return bytes;
}

describe('the fault-injecting proxy', () => {
  const server = createServer((socket) => socket.on('error', () => {}).on('data', (bytes) => socket.write(bytes)));
  const sockets: Socket[] = [];
  let proxy: Proxy;

  beforeEach(async () => {
    const [port, target] = [await freePort(), await freePort()];
    await new Promise<void>((resolve) => server.listen(target, '127.0.0.1', resolve));
    proxy = new Proxy(port, target);
    await proxy.start();
  });
  afterEach(async () => {
    for (const socket of sockets.splice(0)) socket.destroy();
    await proxy.close();
    await new Promise((resolve) => server.close(resolve));
  });

  /** Opens a connection as a node or a client, and collects what it receives. */
  async function open(source: Source): Promise<{ socket: Socket; received: () => string }> {
    const socket = connect(proxy.port, '127.0.0.1').on('error', () => {});
    sockets.push(socket);
    let received = '';
    socket.on('data', (bytes) => (received += bytes.toString('latin1')));
    const first = header(source === 'client' ? 'someone' : `trunkline-node-${source}`);
    socket.write(first);
    await until('the header is echoed', () => received.length === first.byteLength);
    received = '';
    return { socket, received: () => received };
  }

  it('holds back the bytes of one node only, and later forwards them in order', async () => {
    const [one, two] = [await open(1), await open('client')];
    proxy.set(1, { to: { kind: 'hold' }, back: { kind: 'pass' } });
    one.socket.write('a');
    two.socket.write('x');
    await until('the other connection gets its echo', () => two.received() === 'x');
    expect(one.received()).toBe('');
    one.socket.write('b');
    proxy.heal();
    await until('the held bytes are forwarded', () => one.received() === 'ab');
  });

  it('applies a rule to connections that are opened later', async () => {
    proxy.set(1, { to: { kind: 'pass' }, back: { kind: 'hold' } });
    const socket = connect(proxy.port, '127.0.0.1').on('error', () => {});
    sockets.push(socket);
    let received = 0;
    socket.on('data', ({ byteLength }) => (received += byteLength));
    socket.write(header('trunkline-node-1'));
    const other = await open(2);
    other.socket.write('x');
    await until('the other connection gets its echo', () => other.received() === 'x');
    expect(received).toBe(0);
    proxy.heal();
    await until('the echo arrives', () => received > 0);
  });

  it('delays bytes without reordering them', async () => {
    const one = await open(1);
    proxy.set(1, { to: { kind: 'pass', delayMs: 30 }, back: { kind: 'pass' } });
    const sentMs = performance.now();
    one.socket.write('a');
    one.socket.write('b');
    await until('both bytes are echoed', () => one.received() === 'ab');
    expect(performance.now() - sentMs).toBeGreaterThanOrEqual(29);
  });

  it('closes the connections of one source only', async () => {
    const [one, two] = [await open(1), await open(2)];
    let isCut = false;
    one.socket.once('close', () => (isCut = true));
    proxy.cut(1);
    await until('the connection is closed', () => isCut);
    two.socket.write('x');
    await until('the other connection still works', () => two.received() === 'x');
  });
});
