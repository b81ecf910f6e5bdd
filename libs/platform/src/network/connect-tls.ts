import { connect, isIP } from 'node:net';
import tls from 'node:tls';
import { type Address, type Link, asError } from '@trunkline/kernel';
import { NodeLink } from './node-link.js';

/** A plain port ignores a TLS handshake, responds to it in plain text, or disconnects. */
const NO_TLS_RESPONSE: ReadonlySet<unknown> = new Set(['ETIMEDOUT', 'ERR_SSL_WRONG_VERSION_NUMBER', 'ECONNRESET']);

/** Opens a TLS connection to a server whose certificate must name `host`, unless `verifiesHostname` is false. */
export function connectTls(
  address: Address,
  timeoutMs: number,
  { keepAliveMs, ...options }: tls.ConnectionOptions & { readonly keepAliveMs?: number | undefined },
  host: string | undefined,
  verifiesHostname = true,
): Promise<Link> {
  return new Promise((resolve, reject) => {
    const where = 'path' in address ? address.path : `${address.host}:${address.port}`;
    // Only the TCP socket can be reset, and `tls.connect` does not expose one that it has created.
    const transport = connect(address);
    let socket: tls.TLSSocket | undefined;
    const timer = setTimeout(() => {
      const text = `TLS connection to ${where} timed out after ${timeoutMs} ms`;
      failed(Object.assign(new Error(text), { code: 'ETIMEDOUT' }));
    }, timeoutMs);
    const ended = (): void => failed(new Error(`${where} closed the connection during the TLS handshake`));
    const failed = (reason: unknown): void => {
      clearTimeout(timer);
      (socket ?? transport).destroy();
      const error = asError(reason);
      if (socket !== undefined && NO_TLS_RESPONSE.has(Reflect.get(error, 'code')))
        error.message = `${error.message.trim()} (no TLS handshake, so this port may not use TLS)`;
      reject(error);
    };
    const secured = (secure: tls.TLSSocket): void => {
      clearTimeout(timer);
      secure.off('error', failed).off('close', ended);
      secure.disableRenegotiation();
      const link = new NodeLink(secure, where, transport);
      resolve(link);
      // Reading must not start until the caller has handled this promise and opened the link.
      setImmediate(() => secure.on('data', (bytes: Buffer) => link.received(bytes)));
    };
    transport.on('error', failed).once('connect', () => {
      transport.setNoDelay(true);
      if (keepAliveMs !== undefined) transport.setKeepAlive(true, keepAliveMs);
      try {
        socket = tls.connect({ ...address, ...options, socket: transport, ...identityOptions(host, verifiesHostname) });
        socket.on('error', failed).once('close', ended).once('secureConnect', secured.bind(undefined, socket));
      } catch (reason) {
        failed(reason);
      }
    });
  });
}

function identityOptions(host: string | undefined, verifiesHostname: boolean): tls.ConnectionOptions {
  if (host === undefined) return {};
  return {
    // SNI allows only host names (RFC 6066). The certificate is still checked against an IP address.
    ...(isIP(host) === 0 && { servername: host }),
    checkServerIdentity: (_, certificate) =>
      verifiesHostname ? tls.checkServerIdentity(host, certificate) : undefined,
  };
}
