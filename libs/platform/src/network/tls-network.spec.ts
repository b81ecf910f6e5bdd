import net from 'node:net';
import tls from 'node:tls';
import { afterEach, describe, expect, it } from '@jest/globals';
import { type Link, fromUtf8, utf8 } from '@trunkline/kernel';
import { LOCAL_CERTIFICATE as CERTIFICATE, LOCAL_KEY as KEY, until } from '@trunkline/test-support';
import { TlsNetwork, type TlsOptions } from './tls-network.js';

const closing: (() => void)[] = [];
afterEach(() => {
  for (const close of closing.splice(0)) close();
});

/** Starts an echo server that records the SNI names it receives. */
async function startEcho(options: tls.TlsOptions = {}) {
  const names: (string | false | null)[] = [];
  const errors: unknown[] = [];
  const server = tls.createServer({ key: KEY, cert: CERTIFICATE, ...options }, (socket) => {
    names.push(socket.servername);
    socket.on('error', (error) => errors.push(error));
    socket.pipe(socket);
  });
  server.on('tlsClientError', () => {});
  closing.push(() => server.close());
  await new Promise<void>((resolve) => server.listen(0, '127.0.0.1', resolve));
  const { port } = server.address() as net.AddressInfo;
  return { port, names, errors };
}

async function connect(port: number, options: TlsOptions, host = '127.0.0.1', timeoutMs = 20_000): Promise<Link> {
  const link = await new TlsNetwork(options).connect({ host, port }, timeoutMs);
  closing.push(() => link.destroy());
  return link;
}

/** Sends the text, and resolves with a response of the same length. */
async function echo(link: Link, text: string): Promise<string> {
  return await new Promise((resolve, reject) => {
    let got = '';
    link.open({
      data: (bytes) => {
        got += fromUtf8(bytes);
        if (got.length >= text.length) resolve(got);
      },
      drained: () => {},
      closed: (reason) => reject(reason ?? new Error('closed')),
    });
    link.write([utf8(text)]);
  });
}

describe('TlsNetwork', () => {
  it('carries bytes both ways to a broker with a trusted certificate', async () => {
    const { port } = await startEcho();
    expect(await echo(await connect(port, { ca: CERTIFICATE }), 'hello')).toBe('hello');
  });

  it('carries more than one TLS record', async () => {
    const { port } = await startEcho();
    const text = 'x'.repeat(300_000);
    expect(await echo(await connect(port, { ca: [CERTIFICATE] }), text)).toBe(text);
  });

  it('resets the TCP connection, so that the system discards what it has not delivered', async () => {
    const { port, errors } = await startEcho();
    const link = await connect(port, { ca: CERTIFICATE });
    await echo(link, 'hello');
    link.reset!();
    expect(await until('the server sees an error', () => errors[0])).toMatchObject({ code: 'ECONNRESET' });
  });

  it('rejects an untrusted certificate', async () => {
    const { port } = await startEcho();
    await expect(connect(port, {})).rejects.toThrow(/self-signed certificate/);
  });

  it('rejects a certificate for another name', async () => {
    const { port } = await startEcho();
    await expect(connect(port, { ca: CERTIFICATE, serverName: 'other.example' })).rejects.toThrow(/altnames/);
  });

  it('verifies serverName instead of the host', async () => {
    const { port, names } = await startEcho();
    const link = await connect(port, { ca: CERTIFICATE, serverName: 'broker.example' });
    expect(await echo(link, 'x')).toBe('x');
    expect(names).toEqual(['broker.example']);
  });

  it('sends a host name as SNI, but never an IP address', async () => {
    const { port, names } = await startEcho();
    await echo(await connect(port, { ca: CERTIFICATE }, 'localhost'), 'x');
    await echo(await connect(port, { ca: CERTIFICATE }, '127.0.0.1'), 'x');
    expect(names).toEqual(['localhost', false]);
  });

  it('accepts any certificate when verify is false', async () => {
    const { port } = await startEcho();
    expect(await echo(await connect(port, { verify: false, serverName: 'other.example' }), 'x')).toBe('x');
  });

  it('presents a client certificate to a broker that requests one', async () => {
    const { port } = await startEcho({ requestCert: true, ca: CERTIFICATE });
    const link = await connect(port, { ca: CERTIFICATE, cert: CERTIFICATE, key: KEY });
    expect(await echo(link, 'x')).toBe('x');
  });

  it('times out on a server that does not respond', async () => {
    const server = net.createServer((socket) => void closing.push(() => socket.destroy()));
    closing.push(() => server.close());
    await new Promise<void>((resolve) => server.listen(0, '127.0.0.1', resolve));
    const { port } = server.address() as net.AddressInfo;
    await expect(connect(port, { ca: CERTIFICATE }, '127.0.0.1', 100)).rejects.toMatchObject({ code: 'ETIMEDOUT' });
  });

  it('rejects when the server closes the connection during the handshake', async () => {
    const server = net.createServer((socket) => socket.end());
    closing.push(() => server.close());
    await new Promise<void>((resolve) => server.listen(0, '127.0.0.1', resolve));
    const { port } = server.address() as net.AddressInfo;
    await expect(connect(port, { ca: CERTIFICATE })).rejects.toThrow();
  });

  it('rejects when nothing listens on the port', async () => {
    const { port } = await startEcho();
    for (const close of closing.splice(0)) close();
    await expect(connect(port, { ca: CERTIFICATE })).rejects.toMatchObject({ code: 'ECONNREFUSED' });
  });

  it('throws for a certificate that cannot be read', () => {
    expect(() => new TlsNetwork({ cert: 'no certificate', key: KEY })).toThrow();
  });

  it('does not listen', async () => {
    await expect(new TlsNetwork().listen({ host: '127.0.0.1', port: 1 })).rejects.toMatchObject({
      code: 'EADDRNOTAVAIL',
    });
  });
});
