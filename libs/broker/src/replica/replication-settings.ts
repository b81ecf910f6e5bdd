import { BROKER_CONFIG_DEFINITIONS } from '@trunkline/broker-metadata';

/** The settings of partition replication. */
export interface ReplicationSettings {
  /** replica.lag.time.max.ms: a follower that has not been caught up for this long is out of sync. */
  readonly lagMaxMs: number;
  /** num.replica.fetchers: the fetch loops per leader. */
  readonly fetchersPerLeader: number;
  /** replica.fetch.wait.max.ms: how long a leader parks a fetch. */
  readonly fetchWaitMs: number;
  /** replica.fetch.min.bytes */
  readonly fetchMinBytes: number;
  /** replica.fetch.max.bytes: the limit per partition and response. A quarter of it applies while catching up. */
  readonly fetchBytesMax: number;
  /** replica.fetch.response.max.bytes: the limit per response. A single larger batch is still returned. */
  readonly responseBytesMax: number;
  /** replica.fetch.backoff.ms: the maximum backoff after repeated failures of a partition or a leader. */
  readonly backoffMsMax: number;
  /** replica.socket.timeout.ms: the fetch timeout, in addition to `fetchWaitMs`. */
  readonly answerMsMax: number;
  /** replica.high.watermark.checkpoint.interval.ms */
  readonly checkpointMs: number;
}

const DEFAULTS = {
  'replica.lag.time.max.ms': 30_000,
  'num.replica.fetchers': 1,
  'replica.fetch.wait.max.ms': 500,
  'replica.fetch.min.bytes': 1,
  'replica.fetch.max.bytes': 4_194_304,
  'replica.fetch.response.max.bytes': 10_485_760,
  'replica.fetch.backoff.ms': 1000,
  'replica.socket.timeout.ms': 30_000,
  'replica.high.watermark.checkpoint.interval.ms': 5000,
} as const;

/** Reads the replication settings, with defaults for those that the broker does not define. */
export function replicationSettings(config: { integer(name: string): number }): ReplicationSettings {
  const read = (name: keyof typeof DEFAULTS): number =>
    BROKER_CONFIG_DEFINITIONS.has(name) ? config.integer(name) : DEFAULTS[name];
  return {
    lagMaxMs: read('replica.lag.time.max.ms'),
    fetchersPerLeader: read('num.replica.fetchers'),
    fetchWaitMs: read('replica.fetch.wait.max.ms'),
    fetchMinBytes: read('replica.fetch.min.bytes'),
    fetchBytesMax: read('replica.fetch.max.bytes'),
    responseBytesMax: read('replica.fetch.response.max.bytes'),
    backoffMsMax: read('replica.fetch.backoff.ms'),
    answerMsMax: read('replica.socket.timeout.ms'),
    checkpointMs: read('replica.high.watermark.checkpoint.interval.ms'),
  };
}
