import type { Clock, Logger, Network, Random, Security } from '@trunkline/kernel';
import type { MetadataManager } from '@trunkline/broker-metadata';
import type { BrokerConfig } from '../../config/broker-config.js';
import type { PeerNetwork } from '../../peers/peer-network.js';
import type { BrokerAuthentication, CertificateStats, SecuredListener } from '../../server/authenticator.js';
import { StartFault } from '../../core/start-fault.js';
import { listenerWarnings } from './listener-warnings.js';
import type { SaslContext } from './sasl-listener.js';
import type { SecuredListeners } from './secured-listeners.js';

export interface AuthenticationOptions {
  readonly config: BrokerConfig;
  readonly network: Network;
  readonly clock: Clock;
  readonly random: Random;
  readonly logger: Logger;
  readonly security?: (() => Promise<Security>) | undefined;
}

/** The TLS and SASL of a broker's listeners and of its connections to other nodes. Without them it loads nothing. */
export class Authentication implements BrokerAuthentication {
  readonly #options: AuthenticationOptions;
  readonly #parts: Parameters<SaslContext['own']>[0][] = [];
  readonly #metadata = Promise.withResolvers<MetadataManager>();
  #loaded: MetadataManager | undefined;
  #secured: SecuredListeners | undefined;

  constructor(options: AuthenticationOptions) {
    this.#options = options;
  }

  /** Loads keys and users. Rejects with a {@link StartFault}. */
  async open(): Promise<void> {
    const { config, network, clock, random, logger } = this.#options;
    for (const warning of listenerWarnings(config)) logger.warn(warning);
    if ([...(config.securityProtocols?.values() ?? [])].every((protocol) => protocol === 'PLAINTEXT')) return;
    const [security, { secureListeners }] = await Promise.all([this.loadSecurity(), import('./secured-listeners.js')]);
    if (security === undefined)
      throw new StartFault('TLS and SASL need the security option of Broker.start; pass loadNodeSecurity');
    this.#secured = await secureListeners(config, network, {
      security,
      clock,
      random,
      logger,
      storedCredential: async (user, { code }) => (await this.#metadata.promise).image.scram?.get(user)?.get(code),
      loadedImage: () => this.#loaded?.image,
      own: (part) => void this.#parts.push(part),
    });
  }

  async loadSecurity(): Promise<Security | undefined> {
    return this.#options.security?.();
  }

  /** The network for connections to other nodes. */
  get peerNetwork(): PeerNetwork {
    return this.#secured?.peerNetwork ?? this.#options.network;
  }

  listener(name: string): SecuredListener | undefined {
    return this.#secured?.listeners.get(name);
  }

  /** Starts to look up SCRAM users. Until then their logins wait, because clients do not retry a rejected one. */
  useCredentialsOf(metadata: MetadataManager): void {
    this.#loaded = metadata;
    this.#metadata.resolve(metadata);
  }

  problems(): readonly string[] {
    return this.#parts.flatMap((part) => part.problems?.() ?? []);
  }

  certificates(): readonly CertificateStats[] {
    return this.#parts.flatMap((part) => part.certificates?.() ?? []);
  }

  close(): void {
    for (const part of this.#parts) part.close?.();
  }
}
