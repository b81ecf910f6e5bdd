import { KafkaError } from '../error.js';
import type { AcknowledgeResult } from './share-record.js';

/** With `implicit`, each poll accepts the previous poll's records. With `explicit`, each record is acknowledged. */
export type AcknowledgementMode = 'implicit' | 'explicit';
/**
 * `batch_optimized` acquires whole batches, which may exceed the requested count. `record_limit` never does (KIP-1206).
 */
export type AcquireMode = 'batch_optimized' | 'record_limit';

/** Options of a share consumer. Kafka's names are in brackets. Isolation level and start offset are group configs. */
export interface ShareConsumerOptions {
  /** [group.id] 1 to 255 characters. Required. */
  readonly groupId: string;
  /** A unique ID of at most 36 letters and digits. Default: a new UUID. */
  readonly memberId?: string | undefined;
  /** [client.rack] Default: none. */
  readonly rackId?: string | undefined;
  /** [share.acknowledgement.mode] Default: `implicit`. */
  readonly acknowledgementMode?: AcknowledgementMode | undefined;
  /**
   * [share.acquire.mode] `record_limit` requires ShareFetch version 2 (Apache Kafka 4.2). Default: `batch_optimized`.
   */
  readonly acquireMode?: AcquireMode | undefined;
  /** [max.poll.records] The most records that one poll returns, from 1 to 1,000,000. Default: 500. */
  readonly maxPollRecords?: number | undefined;
  /** [fetch.min.bytes] The broker responds once this much data is available. Default: 1. */
  readonly fetchMinBytes?: number | undefined;
  /** [fetch.max.bytes] The size limit of a response. A single larger batch is still returned. Default: 50 MiB. */
  readonly fetchMaxBytes?: number | undefined;
  /** [fetch.max.wait.ms] How long a broker waits for `fetchMinBytes`. Default: 500 ms. */
  readonly fetchMaxWaitMs?: number | undefined;
  /** [check.crcs] Whether to verify each batch's checksum. Default: true. */
  readonly checkCrcs?: boolean | undefined;
  /** The largest decompressed size of one batch. Default: 64 MiB. */
  readonly maxDecompressedBytes?: number | undefined;
  /** Delivered but unacknowledged records at which fetching stops. Default: 5,000. */
  readonly maxInFlightRecords?: number | undefined;
  /** [request.timeout.ms] Time limit for a response, in addition to the broker's wait. Default: 30,000 ms. */
  readonly requestTimeoutMs?: number | undefined;
  /** [retry.backoff.ms] Delay before the first retry; doubles with each attempt. Default: 100 ms. */
  readonly retryBackoffMs?: number | undefined;
  /** [retry.backoff.max.ms] Upper bound of the backoff. Default: 1,000 ms. */
  readonly retryBackoffMaxMs?: number | undefined;
  /** [default.api.timeout.ms] Time limit of `commit`. Default: 60,000 ms. */
  readonly commitTimeoutMs?: number | undefined;
  /** Time limit of `close`. Default: 10,000 ms. */
  readonly closeTimeoutMs?: number | undefined;
  /** Receives acknowledgement results, one per partition. Its exceptions are logged. */
  readonly onAcknowledged?: ((results: readonly AcknowledgeResult[]) => void) | undefined;
}

/** The options with defaults applied. */
export type ShareConsumerSettings = {
  readonly [Name in keyof ShareConsumerOptions]-?: Name extends 'memberId' | 'rackId' | 'onAcknowledged'
    ? ShareConsumerOptions[Name]
    : Exclude<ShareConsumerOptions[Name], undefined>;
};

export const SHARE_CONSUMER_DEFAULTS: Omit<ShareConsumerSettings, 'groupId'> = {
  memberId: undefined,
  rackId: undefined,
  acknowledgementMode: 'implicit',
  acquireMode: 'batch_optimized',
  maxPollRecords: 500,
  fetchMinBytes: 1,
  fetchMaxBytes: 52_428_800,
  fetchMaxWaitMs: 500,
  checkCrcs: true,
  maxDecompressedBytes: 67_108_864,
  maxInFlightRecords: 5_000,
  requestTimeoutMs: 30_000,
  retryBackoffMs: 100,
  retryBackoffMaxMs: 1_000,
  commitTimeoutMs: 60_000,
  closeTimeoutMs: 10_000,
  onAcknowledged: undefined,
} as const;

const INT32_MAX = 2_147_483_647;
const BOUNDS = {
  maxPollRecords: [1, 1_000_000],
  fetchMinBytes: [0, INT32_MAX],
  fetchMaxBytes: [1, INT32_MAX],
  fetchMaxWaitMs: [0, 300_000],
  maxDecompressedBytes: [1, INT32_MAX],
  maxInFlightRecords: [1, 10_000_000],
  requestTimeoutMs: [1, 3_600_000],
  retryBackoffMs: [1, 60_000],
  retryBackoffMaxMs: [1, 300_000],
  commitTimeoutMs: [1, 3_600_000],
  closeTimeoutMs: [1, 3_600_000],
} as const satisfies Partial<Record<keyof ShareConsumerOptions, readonly [number, number]>>;

/** Applies the defaults and freezes the result. Throws MISUSE with the option, its value and the allowed values. */
export function shareConsumerSettings(options: ShareConsumerOptions): ShareConsumerSettings {
  const given = Object.fromEntries(Object.entries(options).filter(([, value]) => value !== undefined));
  const settings = { ...SHARE_CONSUMER_DEFAULTS, ...given, groupId: options.groupId } as ShareConsumerSettings;
  checkNames(settings);
  for (const [name, [least, most]] of Object.entries(BOUNDS)) {
    const value: unknown = settings[name as keyof typeof BOUNDS];
    if (!Number.isInteger(value) || (value as number) < least || (value as number) > most) {
      throw misuse(name, value, `an integer from ${least} to ${most}`);
    }
  }
  return Object.freeze(settings);
}

function checkNames({ groupId, memberId, acknowledgementMode, acquireMode }: ShareConsumerSettings): void {
  if (typeof groupId !== 'string' || groupId.length < 1 || groupId.length > 255) {
    throw misuse('groupId', groupId, 'a string of 1 to 255 characters');
  }
  if (memberId !== undefined && (memberId.length < 1 || memberId.length > 36)) {
    throw misuse('memberId', memberId, 'a string of 1 to 36 characters');
  }
  if (acknowledgementMode !== 'implicit' && acknowledgementMode !== 'explicit') {
    throw misuse('acknowledgementMode', acknowledgementMode, "'implicit' or 'explicit'");
  }
  if (acquireMode !== 'batch_optimized' && acquireMode !== 'record_limit') {
    throw misuse('acquireMode', acquireMode, "'batch_optimized' or 'record_limit'");
  }
}

function misuse(name: string, value: unknown, allowed: string): KafkaError {
  return new KafkaError('MISUSE', `invalid ${name}: ${JSON.stringify(value) ?? String(value)}`, {
    about: 'share consumer options',
    advice: `use ${allowed}`,
  });
}
