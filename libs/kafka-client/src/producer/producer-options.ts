import { COMPRESSION_TYPES, type CompressionType } from '@trunkline/kernel';
import { KafkaError } from '../error.js';

/** Options of a producer. Kafka's names are in brackets. */
export interface ProducerOptions {
  /** [acks] -1 (all in-sync replicas), 1 (the leader) or 0 (no response, so the outcome is unknown). Default: -1. */
  readonly acks?: -1 | 0 | 1;
  /**
   * [enable.idempotence] Writes each record once and in order despite retries. Default: true if `acks` is -1, which it
   * requires.
   */
  readonly idempotent?: boolean;
  /** [transactional.id] Enables transactions. A newer producer with the same ID fences an older one. */
  readonly transactionalId?: string;
  /** [transaction.timeout.ms] How long a transaction may stay open before the broker aborts it. Default: 60,000 ms. */
  readonly transactionTimeoutMs?: number;
  /** [compression.type] Default: none. */
  readonly compression?: CompressionType;
  /** [linger.ms] How long to wait for a batch to fill, beyond the current event-loop tick. Default: 0. */
  readonly lingerMs?: number;
  /**
   * [batch.size] The uncompressed size limit of a multi-record batch. Default: 900,000, below the brokers'
   * `max.message.bytes`.
   */
  readonly maxBatchBytes?: number;
  /** [max.request.size] The size limit of a request's batches, and therefore of a record. Default: 8 MiB. */
  readonly maxRequestBytes?: number;
  /**
   * [max.in.flight.requests.per.connection] Unacknowledged requests per broker; at most 5 if idempotent. Default: 5.
   */
  readonly maxInFlightRequests?: number;
  /** [delivery.timeout.ms] Time limit of a send, including retries. Default: 120,000 ms. */
  readonly deliveryTimeoutMs?: number;
  /** [request.timeout.ms] Time limit of one request. Default: 30,000 ms. */
  readonly requestTimeoutMs?: number;
  /** [retry.backoff.ms] Delay before the first retry; doubles with each attempt. Default: 20 ms. */
  readonly retryBackoffMs?: number;
  /** [retry.backoff.max.ms] Upper bound of the backoff. Default: 1,000 ms. */
  readonly retryBackoffMaxMs?: number;
  /** [buffer.memory] The total size of records that are queued or in flight. Default: 32 MiB. */
  readonly maxBufferBytes?: number;
  /** [max.block.ms] How long a record may wait for buffer space before it fails with OVERLOADED. Default: 60,000 ms. */
  readonly maxBlockMs?: number;
  /** How many records may wait for buffer space. Further records fail immediately. Default: 10,000. */
  readonly maxBlockedRecords?: number;
  /** [part of max.block.ms] How long to wait for an unknown topic to appear. Default: 60,000 ms. */
  readonly unknownTopicTimeoutMs?: number;
  /**
   * While no broker responds, a record of an unknown topic waits for its whole `deliveryTimeoutMs`.
   * @internal
   */
  readonly waitsForMetadata?: boolean;
  /** [allow.auto.create.topics] Whether brokers may create an unknown topic on demand. Default: false. */
  readonly allowAutoCreation?: boolean;
  /**
   * Producers with the same connection name share one connection per broker, on which responses arrive in order.
   * Default: `produce`.
   */
  readonly connectionName?: string;
}

export type ProducerSettings = Required<Omit<ProducerOptions, 'transactionalId' | 'waitsForMetadata'>> & {
  readonly waitsForMetadata?: boolean;
  readonly transactionalId: string | undefined;
};

const MIB = 1024 * 1024;

export const PRODUCER_DEFAULTS = {
  acks: -1,
  transactionTimeoutMs: 60_000,
  compression: 'none',
  lingerMs: 0,
  maxBatchBytes: 900_000,
  maxRequestBytes: 8 * MIB,
  maxInFlightRequests: 5,
  deliveryTimeoutMs: 120_000,
  requestTimeoutMs: 30_000,
  retryBackoffMs: 20,
  retryBackoffMaxMs: 1_000,
  maxBufferBytes: 32 * MIB,
  maxBlockMs: 60_000,
  maxBlockedRecords: 10_000,
  unknownTopicTimeoutMs: 60_000,
  allowAutoCreation: false,
  connectionName: 'produce',
} as const satisfies ProducerOptions;

/** Brokers remember this many batches per producer and partition to detect duplicates (KIP-98). */
export const IDEMPOTENT_IN_FLIGHT_MAX = 5;

const RANGES: readonly (readonly [name: keyof ProducerOptions, least: number, most: number])[] = [
  ['transactionTimeoutMs', 1, 2 ** 31 - 1],
  ['lingerMs', 0, 60_000],
  ['maxBatchBytes', 0, 256 * MIB],
  ['maxRequestBytes', 1_000, 256 * MIB],
  ['maxInFlightRequests', 1, 1_000],
  ['deliveryTimeoutMs', 1, 2 ** 31 - 1],
  ['requestTimeoutMs', 1, 2 ** 31 - 1],
  ['retryBackoffMs', 1, 60_000],
  ['retryBackoffMaxMs', 1, 600_000],
  ['maxBufferBytes', 1_000, 2 ** 40],
  ['maxBlockMs', 0, 2 ** 31 - 1],
  ['maxBlockedRecords', 0, 10_000_000],
  ['unknownTopicTimeoutMs', 0, 2 ** 31 - 1],
];

/** Applies the defaults and validates. Throws MISUSE with the option, its value and the allowed values. */
export function producerSettings(options: ProducerOptions = {}): ProducerSettings {
  const given = Object.fromEntries(Object.entries(options).filter(([, value]) => value !== undefined));
  const acks = options.acks ?? PRODUCER_DEFAULTS.acks;
  const idempotent = options.idempotent ?? acks === -1;
  const merged = { ...PRODUCER_DEFAULTS, transactionalId: undefined, idempotent, ...given } as ProducerSettings;
  for (const [name, min, max] of RANGES) {
    const value = merged[name];
    const fits = typeof value === 'number' && Number.isInteger(value) && value >= min && value <= max;
    if (!fits) throwInvalid(name, value, `an integer from ${min} to ${max}`);
  }
  if (acks !== -1 && acks !== 0 && acks !== 1) throwInvalid('acks', acks, '-1, 0 or 1');
  if (!Object.hasOwn(COMPRESSION_TYPES, merged.compression)) {
    throwInvalid('compression', merged.compression, Object.keys(COMPRESSION_TYPES).join(', '));
  }
  checkIdempotence(merged);
  return Object.freeze(merged);
}

function checkIdempotence(settings: ProducerSettings): void {
  const { acks, idempotent, maxInFlightRequests, transactionalId } = settings;
  if (idempotent && acks !== -1) throwInvalid('acks', acks, '-1 when idempotent is true, or set idempotent to false');
  if (idempotent && maxInFlightRequests > IDEMPOTENT_IN_FLIGHT_MAX) {
    throwInvalid(
      'maxInFlightRequests',
      maxInFlightRequests,
      `at most ${IDEMPOTENT_IN_FLIGHT_MAX} when idempotent is true`,
    );
  }
  if (transactionalId === undefined) return;
  if (transactionalId === '') throwInvalid('transactionalId', "''", 'a non-empty string');
  if (!idempotent) throwInvalid('idempotent', false, 'true for a producer with a transactionalId');
}

function throwInvalid(name: string, value: unknown, allowed: string): never {
  throw new KafkaError('MISUSE', `invalid ${name}: ${String(value)}`, {
    about: 'producer options',
    advice: `use ${allowed}`,
  });
}
