import { isIP } from 'node:net';
import tls from 'node:tls';
import { type Address, type Link, type Listener, type Network, asError } from '@trunkline/kernel';
import { NodeLink } from './node-link.js';

/** TLS settings. Certificates and keys are PEM strings, not file paths. Kafka's setting names are in brackets. */
export interface TlsOptions {
  /** [ssl.truststore.certificates] The trusted certificate authorities. Default: Node's built-in authorities. */
  readonly ca?: string | readonly string[];
  /** [ssl.keystore.certificate.chain] The client certificate, for brokers that require one. */
  readonly cert?: string;
  /** [ssl.keystore.key] The private key of the client certificate. */
  readonly key?: string;
  /** [ssl.key.password] The key's passphrase. */
  readonly passphrase?: string;
  /** The name that the broker's certificate must match. Default: the host being connected to. */
  readonly serverName?: string;
  /**
   * [ssl.endpoint.identification.algorithm=https] Whether to verify broker certificates. Default: true. Disable it only
   * in tests, because it allows an attacker on the network to read and modify all traffic.
   */
  readonly verify?: boolean;
  /** [ssl.protocol] Default: TLSv1.2. TLS 1.3 is used if both sides support it. */
  readonly minVersion?: 'TLSv1.2' | 'TLSv1.3';
}

/** A client-only network that uses TLS over TCP or Unix sockets. */
export class TlsNetwork implements Network {
  readonly #context: tls.SecureContext;

  /** Throws the error from `node:tls` if a certificate or key is invalid. */
  constructor(private readonly options: TlsOptions = {}) {
    const { ca, cert, key, passphrase, minVersion = 'TLSv1.2' } = options;
    this.#context = tls.createSecureContext({
      minVersion,
      ...(ca !== undefined && { ca: typeof ca === 'string' ? ca : [...ca] }),
      ...(cert !== undefined && { cert }),
      ...(key !== undefined && { key }),
      ...(passphrase !== undefined && { passphrase }),
    });
  }

  listen(address: Address): Promise<Listener> {
    const where = 'path' in address ? address.path : `${address.host}:${address.port}`;
    return Promise.reject(
      Object.assign(new Error(`cannot listen on ${where}: TlsNetwork supports only outgoing connections`), {
        code: 'EADDRNOTAVAIL',
      }),
    );
  }

  /** Resolves when the handshake has completed. Rejects with a system or TLS error within `timeoutMs`. */
  connect(address: Address, timeoutMs: number): Promise<Link> {
    return new Promise((resolve, reject) => {
      const where = 'path' in address ? address.path : `${address.host}:${address.port}`;
      const socket = tls.connect({ ...address, ...this.#tlsOptions(address) });
      const timer = setTimeout(() => {
        const text = `TLS connection to ${where} timed out after ${timeoutMs} ms`;
        socket.destroy(Object.assign(new Error(text), { code: 'ETIMEDOUT' }));
      }, timeoutMs);
      const ended = (): void => failed(new Error(`${where} closed the connection during the TLS handshake`));
      const failed = (error: Error): void => {
        clearTimeout(timer);
        socket.destroy();
        reject(asError(error));
      };
      socket.once('error', failed);
      socket.once('close', ended);
      socket.once('secureConnect', () => {
        clearTimeout(timer);
        socket.off('error', failed);
        socket.off('close', ended);
        socket.setNoDelay(true);
        socket.disableRenegotiation();
        const link = new NodeLink(socket, where);
        resolve(link);
        // Reading must not start until the caller has handled this promise and opened the link.
        setImmediate(() => socket.on('data', (bytes) => link.received(bytes)));
      });
    });
  }

  #tlsOptions(address: Address): tls.ConnectionOptions {
    const { verify = true, serverName } = this.options;
    const host = serverName ?? ('path' in address ? undefined : address.host);
    return {
      secureContext: this.#context,
      rejectUnauthorized: verify,
      // SNI allows only host names (RFC 6066). The certificate is still checked against an IP address.
      ...(host !== undefined && isIP(host) === 0 && { servername: host }),
      ...(host !== undefined && {
        checkServerIdentity: (_: string, certificate: tls.PeerCertificate) =>
          tls.checkServerIdentity(host, certificate),
      }),
    };
  }
}
