import tls from 'node:tls';
import { type Address, type Link, type Listener, type Network, asError } from '@trunkline/kernel';
import { connectTls } from './connect-tls.js';
import type { NodeNetworkOptions } from './node-network.js';
import { clientCertificateAdvice, tlsAdvice, withLineBreaks } from './tls-mistakes.js';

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
  /** Whether a verified certificate must also name the broker. Default: true. */
  readonly verifyHostname?: boolean;
  /** Whether an intermediate authority in `ca` is trusted without its root, as in Java. Default: false. */
  readonly allowPartialTrustChain?: boolean;
  /** [ssl.protocol] Default: TLSv1.2. TLS 1.3 is used if both sides support it. */
  readonly minVersion?: 'TLSv1.2' | 'TLSv1.3';
}

/** Options of `node:tls`, which a config for KafkaJS may have, and their counterparts here. */
const NODE_NAMES = { rejectUnauthorized: 'tls.verify', servername: 'tls.serverName', pfx: 'tls.cert and tls.key' };

/** A client-only network that uses TLS over TCP or Unix sockets. */
export class TlsNetwork implements Network {
  readonly #context: tls.SecureContext;
  readonly #pem: Pick<tls.SecureContextOptions, 'ca' | 'cert' | 'key'>;

  /** Throws the error from `node:tls` if a certificate or key is invalid. */
  constructor(
    private readonly options: TlsOptions = {},
    private readonly tcp: Pick<NodeNetworkOptions, 'keepAliveMs'> = {},
  ) {
    const { ca, cert, key, passphrase, allowPartialTrustChain = false, minVersion = 'TLSv1.2' } = options;
    const authorities = !ca || typeof ca === 'string' || Buffer.isBuffer(ca) ? ca : [...ca];
    this.#pem = { ca: withLineBreaks(authorities), cert: withLineBreaks(cert), key: withLineBreaks(key) };
    try {
      this.#context = tls.createSecureContext({ minVersion, allowPartialTrustChain, passphrase, ...this.#pem });
    } catch (reason) {
      throw this.#explained(reason);
    }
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
    const { verify = true, verifyHostname = true, serverName } = this.options;
    const host = serverName ?? ('path' in address ? undefined : address.host);
    const options = { secureContext: this.#context, rejectUnauthorized: verify, keepAliveMs: this.tcp.keepAliveMs };
    return connectTls(address, timeoutMs, options, host, verifyHostname).then(
      (link) => Object.assign(link, { rejectionAdvice: () => clientCertificateAdvice(this.#pem) + this.#ignored() }),
      (reason: unknown) => Promise.reject(this.#explained(reason)),
    );
  }

  #explained(reason: unknown): Error {
    const error = asError(reason);
    const advice = error.message.includes('may not use TLS')
      ? 'for a plaintext listener, remove tls'
      : tlsAdvice(error.message, this.#pem, 'serverName');
    if (advice !== undefined) error.message = `${error.message.trim()}; ${advice}${this.#ignored()}`;
    return error;
  }

  #ignored(): string {
    const given = Object.entries(NODE_NAMES).filter(([name]) => Object.hasOwn(this.options, name));
    return given.map(([name, own]) => `; tls.${name} is ignored, so use ${own}`).join('');
  }
}
