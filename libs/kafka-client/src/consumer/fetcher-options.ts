import { KafkaError } from '../error.js';

export type IsolationLevel = 'read_uncommitted' | 'read_committed';

/** How to handle a position that is out of range or that the log was truncated below. */
export type ResetPolicy = 'earliest' | 'latest' | 'none';

/** Fetch options. Kafka's names are in brackets. */
export interface FetcherOptions {
  /** [fetch.max.wait.ms] How long a broker may hold a fetch while it waits for data. Default: 500 ms. */
  readonly maxWaitMs?: number;
  /** [fetch.min.bytes] The broker responds once this much data is available. Default: 1. */
  readonly minBytes?: number;
  /** [fetch.max.bytes] The size limit of a response. The first batch is returned even if larger. Default: 50 MiB. */
  readonly maxBytes?: number;
  /** [max.partition.fetch.bytes] The size limit per partition in a response. Default: 1 MiB. */
  readonly partitionMaxBytes?: number;
  /** Buffered bytes per partition at which fetching stops, until half of them are drained. Default: 2 MiB. */
  readonly maxPartitionPrefetchBytes?: number;
  /**
   * Buffered bytes in total. Once half is used, each partition is limited to an equal share of the other half, so that
   * none can starve another. In-flight responses can exceed the limit by `maxBytes`. Default: 64 MiB.
   */
  readonly maxPrefetchBytes?: number;
  /** [isolation.level] Default: `read_uncommitted`. */
  readonly isolationLevel?: IsolationLevel;
  /** [auto.offset.reset] With `none`, the partition fails with an error that says where to seek. Default: `latest`. */
  readonly reset?: ResetPolicy;
  /** [client.rack] The client's rack, which lets brokers redirect it to a closer replica (KIP-392). Default: none. */
  readonly clientRack?: string;
  /** [check.crcs] Whether to verify each batch's checksum on arrival. Default: true. */
  readonly checkCrcs?: boolean;
  /** The largest decompressed size of one batch. Default: 64 MiB. */
  readonly maxDecompressedBytes?: number;
  /** [request.timeout.ms] Time limit for a response, in addition to `maxWaitMs`. Default: 30,000 ms. */
  readonly requestTimeoutMs?: number;
  /** [retry.backoff.ms] Delay after an error; doubles with each further error. Default: 50 ms. */
  readonly retryBackoffMs?: number;
  /** [retry.backoff.max.ms] Upper bound of the backoff. Default: 1,000 ms. */
  readonly retryBackoffMaxMs?: number;
  /** [metadata.max.age.ms] How long a preferred replica is used before the leader is consulted. Default: 300,000 ms. */
  readonly preferredReplicaMaxAgeMs?: number;
  /**
   * Subscribes to partitions on Trunkline's broker, which then sends batches without a request for each. Other brokers
   * are fetched from. Each broker may exceed the prefetch limits by another 1 MiB. Default: false.
   */
  readonly push?: boolean;
}

export type FetcherSettings = Required<Omit<FetcherOptions, 'push'>> & Pick<FetcherOptions, 'push'>;

export const FETCHER_DEFAULTS: FetcherSettings = {
  maxWaitMs: 500,
  minBytes: 1,
  maxBytes: 50 * 1024 * 1024,
  partitionMaxBytes: 1024 * 1024,
  maxPartitionPrefetchBytes: 2 * 1024 * 1024,
  maxPrefetchBytes: 64 * 1024 * 1024,
  isolationLevel: 'read_uncommitted',
  reset: 'latest',
  clientRack: '',
  checkCrcs: true,
  maxDecompressedBytes: 64 * 1024 * 1024,
  requestTimeoutMs: 30_000,
  retryBackoffMs: 50,
  retryBackoffMaxMs: 1_000,
  preferredReplicaMaxAgeMs: 300_000,
} as const;

/** The inclusive range of each numeric option. */
const BOUNDS: Readonly<Record<NumberOption, readonly [lowest: number, highest: number]>> = {
  maxWaitMs: [0, 600_000],
  minBytes: [0, 2 ** 31 - 1],
  maxBytes: [1, 2 ** 31 - 1],
  partitionMaxBytes: [1, 2 ** 31 - 1],
  maxPartitionPrefetchBytes: [1, 2 ** 31 - 1],
  maxPrefetchBytes: [1, 2 ** 40],
  maxDecompressedBytes: [1, 2 ** 31 - 1],
  requestTimeoutMs: [100, 600_000],
  retryBackoffMs: [1, 60_000],
  retryBackoffMaxMs: [1, 600_000],
  preferredReplicaMaxAgeMs: [1_000, 86_400_000],
};
type NumberOption = {
  [Name in keyof FetcherSettings]-?: FetcherSettings[Name] extends number ? Name : never;
}[keyof FetcherSettings];

const CHOICES = {
  isolationLevel: ['read_uncommitted', 'read_committed'],
  reset: ['earliest', 'latest', 'none'],
} as const satisfies { [Name in keyof FetcherSettings]?: readonly FetcherSettings[Name][] };

/** Applies the defaults. Throws MISUSE with the option, its value and the allowed values. */
export function fetcherSettings(options: FetcherOptions = {}): FetcherSettings {
  const settings: FetcherSettings = {
    ...FETCHER_DEFAULTS,
    ...withoutUndefined(options),
  };
  for (const [name, [lowest, highest]] of Object.entries(BOUNDS)) {
    const value = settings[name as NumberOption];
    if (Number.isInteger(value) && value >= lowest && value <= highest) continue;
    throw misuse(name, value, `an integer from ${lowest} to ${highest}`);
  }
  for (const [name, allowed] of Object.entries(CHOICES)) {
    const value: string = settings[name as keyof typeof CHOICES];
    if (!(allowed as readonly string[]).includes(value)) throw misuse(name, value, allowed.join(' or '));
  }
  if (settings.push !== undefined && typeof settings.push !== 'boolean')
    throw misuse('push', settings.push, 'true or false');
  return Object.freeze(settings);
}

function withoutUndefined(options: FetcherOptions): FetcherOptions {
  return Object.fromEntries(Object.entries(options).filter(([, value]) => value !== undefined));
}

function misuse(option: string, value: unknown, allowed: string): KafkaError {
  return new KafkaError('MISUSE', `invalid ${option}: ${String(value)}`, {
    about: 'fetcher',
    advice: `use ${allowed}`,
  });
}
