import type { Address } from '@trunkline/kernel';
import { parseAddress } from './connection/address.js';
import type { SaslOptions } from './connection/sasl/sasl-options.js';
import { KafkaError } from './error.js';
import type { ClientObserver } from './observer.js';

/** Connection and metadata options of a client. Kafka's names are in brackets. */
export interface ClientOptions {
  /** [bootstrap.servers] `host:port`, `[ipv6]:port` or `unix:/path`, as an array or separated by commas. */
  readonly bootstrap: string | readonly string[];
  /** [client.id] Identifies the client in broker logs and quotas. At most 249 characters. Default: `trunkline`. */
  readonly clientId?: string;
  /** SASL credentials. Default: no authentication. */
  readonly sasl?: SaslOptions;
  /** [socket.connection.setup.timeout.ms] Time limit to connect, negotiate and authenticate. Default: 10,000 ms. */
  readonly connectTimeoutMs?: number;
  /** [request.timeout.ms] Time limit for a response, including connecting. Default: 30,000 ms. */
  readonly requestTimeoutMs?: number;
  /** [reconnect.backoff.ms] Delay after a failed connection attempt; doubles with each failure. Default: 50 ms. */
  readonly reconnectBackoffMs?: number;
  /** [reconnect.backoff.max.ms] Upper bound of the reconnect backoff. Default: 1,000 ms. */
  readonly reconnectBackoffMaxMs?: number;
  /**
   * [connections.max.idle.ms] A connection that is idle for this long is closed, and reopened on demand. Keep it below
   * the brokers' setting (10 minutes), or they close it first. Default: 540,000 ms.
   */
  readonly connectionsMaxIdleMs?: number;
  /**
   * The longest that a single throttle time (KIP-219) can block a connection. Kafka's own clients have no such limit.
   * With 0, throttle times are reported to the observer but not honoured. Default: 60,000 ms.
   */
  readonly maxThrottleMs?: number;
  /** [retry.backoff.ms] Delay before the first retry of a request; doubles with each attempt. Default: 100 ms. */
  readonly retryBackoffMs?: number;
  /** [retry.backoff.max.ms] Upper bound of the retry backoff. Default: 1,000 ms. */
  readonly retryBackoffMaxMs?: number;
  /** [metadata.max.age.ms] Refresh interval for the metadata of topics in use. Default: 300,000 ms. */
  readonly metadataMaxAgeMs?: number;
  /**
   * [metadata.recovery.strategy] `rebootstrap` falls back to the bootstrap addresses when no known broker is reachable
   * (KIP-899). Default: `rebootstrap`.
   */
  readonly metadataRecoveryStrategy?: 'rebootstrap' | 'none';
  /**
   * [metadata.recovery.rebootstrap.trigger.ms] The client bootstraps again after this long without metadata (KIP-1102).
   * Default: 300,000 ms.
   */
  readonly metadataRecoveryTriggerMs?: number;
  /** Requests that may await a response on one connection. Default: 256. */
  readonly maxInFlightRequests?: number;
  /** Total bytes of in-flight requests per connection. A single request may exceed it. Default: 64 MiB. */
  readonly maxInFlightRequestBytes?: number;
  /** Requests that may be queued per connection, while connecting or at the in-flight limit. Default: 10,000. */
  readonly maxQueuedRequests?: number;
  /** The largest response accepted from a broker. Default: 100 MiB (a fetch response can reach 55 MiB). */
  readonly maxResponseBytes?: number;
  /** The memory that one decoded response may occupy, excluding views of the frame. Default: 128 MiB. */
  readonly maxDecodedBytes?: number;
  /** The bytes that Trunkline's broker may push to one subscription before it waits for the client. Default: 1 MiB. */
  readonly pushWindowBytes?: number;
  /** Callbacks for metrics and tracing. */
  readonly observer?: ClientObserver;
}

/** The options with defaults applied. */
export interface ClientSettings extends Required<
  Omit<ClientOptions, 'bootstrap' | 'sasl' | 'observer' | 'pushWindowBytes'>
> {
  /** May be missing from settings that `clientConfig` did not build. */
  readonly pushWindowBytes?: number;
  readonly bootstrap: readonly Address[];
  readonly sasl: SaslOptions | undefined;
  readonly observer: ClientObserver;
}

const MIB = 1024 * 1024;

export const CLIENT_DEFAULTS = {
  clientId: 'trunkline',
  connectTimeoutMs: 10_000,
  requestTimeoutMs: 30_000,
  reconnectBackoffMs: 50,
  reconnectBackoffMaxMs: 1_000,
  connectionsMaxIdleMs: 540_000,
  maxThrottleMs: 60_000,
  retryBackoffMs: 100,
  retryBackoffMaxMs: 1_000,
  metadataMaxAgeMs: 300_000,
  metadataRecoveryStrategy: 'rebootstrap',
  metadataRecoveryTriggerMs: 300_000,
  maxInFlightRequests: 256,
  maxInFlightRequestBytes: 64 * MIB,
  maxQueuedRequests: 10_000,
  maxResponseBytes: 100 * MIB,
  maxDecodedBytes: 128 * MIB,
  pushWindowBytes: MIB,
} satisfies Partial<ClientOptions>;

const CLIENT_ID_CHARACTERS_MAX = 249;
const INT32_MAX = 2 ** 31 - 1;

/** The minimum of each numeric option. All of them are integers up to 2^31 - 1. */
const MINIMUMS = {
  connectTimeoutMs: 1,
  requestTimeoutMs: 1,
  reconnectBackoffMs: 1,
  reconnectBackoffMaxMs: 1,
  connectionsMaxIdleMs: 1,
  maxThrottleMs: 0,
  retryBackoffMs: 1,
  retryBackoffMaxMs: 1,
  metadataMaxAgeMs: 1,
  metadataRecoveryTriggerMs: 1,
  maxInFlightRequests: 1,
  maxInFlightRequestBytes: 1,
  maxQueuedRequests: 1,
  maxResponseBytes: 1024,
  maxDecodedBytes: 1024,
  pushWindowBytes: 1,
} satisfies Partial<Record<keyof ClientOptions, number>>;

/** Applies the defaults and freezes the result. Throws MISUSE with the option, its value and the allowed values. */
export function clientConfig(options: ClientOptions): ClientSettings {
  const encryption = ['ssl', 'tls'].find((name) => Reflect.get(options, name));
  if (encryption !== undefined)
    throw new KafkaError(
      'MISUSE',
      `the client has no option "${encryption}"; to encrypt, pass a TlsNetwork as its network`,
    );
  const { bootstrap, sasl, observer, ...given } = options;
  const set = Object.fromEntries(Object.entries(given).filter(([, value]) => value !== undefined));
  const merged = { ...CLIENT_DEFAULTS, ...set } as Required<Omit<ClientOptions, 'bootstrap' | 'sasl' | 'observer'>>;
  for (const [name, min] of Object.entries(MINIMUMS)) {
    const value: unknown = Reflect.get(merged, name);
    if (Number.isInteger(value) && (value as number) >= min && (value as number) <= INT32_MAX) continue;
    throw misuse(name, value, `an integer from ${min} to ${INT32_MAX}`);
  }
  const { clientId, metadataRecoveryStrategy } = merged;
  if (typeof clientId !== 'string' || clientId.length > CLIENT_ID_CHARACTERS_MAX)
    throw misuse('clientId', clientId, `a string of at most ${CLIENT_ID_CHARACTERS_MAX} characters`);
  if (metadataRecoveryStrategy !== 'rebootstrap' && metadataRecoveryStrategy !== 'none')
    throw misuse('metadataRecoveryStrategy', metadataRecoveryStrategy, '`rebootstrap` or `none`');
  return Object.freeze({
    ...merged,
    bootstrap: addressesOf(bootstrap),
    sasl: sasl || undefined,
    observer: observer ?? {},
  });
}

function addressesOf(bootstrap: ClientOptions['bootstrap']): readonly Address[] {
  const texts = (typeof bootstrap === 'string' ? bootstrap.split(',') : [...bootstrap])
    .map((text) => text.trim())
    .filter((text) => text !== '');
  if (texts.length === 0)
    throw misuse('bootstrap', bootstrap, 'at least one `host:port`, `[ipv6]:port` or `unix:/path`');
  return Object.freeze(
    texts.map((text) => {
      const address = parseAddress(text);
      if (address === undefined) throw misuse('bootstrap', text, '`host:port`, `[ipv6]:port` or `unix:/path`');
      return address;
    }),
  );
}

function misuse(name: string, value: unknown, allowed: string): KafkaError {
  return new KafkaError('MISUSE', `${name} must be ${allowed}, got ${JSON.stringify(value) ?? String(value)}`);
}
