import { type Decoded, ListOffsets, OffsetForLeaderEpoch } from '@trunkline/kafka-protocol';
import type { IsolationLevel } from '../../consumer/fetcher-options.js';
import { KafkaError } from '../../error.js';
import type { TopicPartition } from '../../topic-partition.js';
import { type CallOptions, requireInteger } from '../admin-options.js';
import { type AdminScope, AdminCall } from '../core/admin-call.js';
import { PARTITION, byTopic, lookup, toTopicPartition } from '../core/keys.js';
import { unlessNegative, toOptionalInteger } from '../core/numbers.js';
import type { Outcomes } from '../core/outcome.js';
import { execute } from '../core/execute.js';
import { toLeaders } from '../core/routes.js';

/**
 * Selects an offset. A timestamp, in epoch milliseconds, selects the first record at or after that time.
 *
 * `max_timestamp` (Kafka 3.0) selects the record with the largest timestamp. `earliest_local` (3.6), `latest_tiered`
 * (3.9) and `earliest_pending_upload` (4.2) select the boundaries of tiered storage.
 */
export type OffsetQuerySpec = keyof typeof SPECS | { readonly timestampMs: number };

export interface OffsetQuery extends TopicPartition {
  readonly at: OffsetQuerySpec;
}

export interface ListedOffset {
  /** Undefined if no record matches. */
  readonly offset: number | undefined;
  /** The timestamp of a record that was found by time, in epoch milliseconds. */
  readonly timestampMs: number | undefined;
  /** Undefined if not reported. */
  readonly leaderEpoch: number | undefined;
}

export interface ListOffsetsOptions extends CallOptions {
  /** With `read_committed`, `latest` is the last stable offset. Default: `read_uncommitted`. */
  readonly isolationLevel?: IsolationLevel;
}

const SPECS = {
  latest: { timestamp: -1, versionMin: 1 },
  earliest: { timestamp: -2, versionMin: 1 },
  max_timestamp: { timestamp: -3, versionMin: 7 },
  earliest_local: { timestamp: -4, versionMin: 8 },
  latest_tiered: { timestamp: -5, versionMin: 9 },
  earliest_pending_upload: { timestamp: -6, versionMin: 11 },
} as const;

/** The first version that supports read_committed. */
const WITH_ISOLATION = 2;
const NO_REPLICA = -1;
const RETRIED_CODES = [
  'OFFSET_NOT_AVAILABLE',
  'KAFKA_STORAGE_ERROR',
  'REPLICA_NOT_AVAILABLE',
  'REQUEST_TIMED_OUT',
] as const;

/** Looks up partition offsets on their leaders. */
export class AdminOffsets {
  readonly #scope: AdminScope;

  constructor(scope: AdminScope) {
    this.#scope = scope;
  }

  /**
   * Returns each partition's start offset, end offset or offset at a time. A query that its leader's version does not
   * support fails with UNSUPPORTED_BROKER without affecting the others.
   */
  async list(
    queries: readonly OffsetQuery[],
    options: ListOffsetsOptions = {},
  ): Promise<Outcomes<TopicPartition, ListedOffset>> {
    const call = new AdminCall(this.#scope, options);
    const committed = options.isolationLevel === 'read_committed';
    const wantedOf = lookup(PARTITION, queries, ({ at }) => wanted(at));
    const leaders = toLeaders<TopicPartition>(call);
    return execute<TopicPartition, ListedOffset>(call, {
      kind: PARTITION,
      waitsForTopics: true,
      keys: queries.map(toTopicPartition),
      retriedCodes: RETRIED_CODES,
      route: async (keys, tracker) =>
        (await leaders(keys, tracker)).flatMap(({ target, keys: of }) =>
          [...Map.groupBy(of, (key) => wantedOf(key).versionMin).values()].map((alike) => ({ target, keys: alike })),
        ),
      request: async ({ target, keys }, tracker) => {
        const versionMin = Math.max(wantedOf(keys[0]!).versionMin, committed ? WITH_ISOLATION : 1);
        const request = {
          replicaId: NO_REPLICA,
          isolationLevel: committed ? 1 : 0,
          topics: byTopic(keys).map(({ topic, partitions }) => ({
            name: topic,
            partitions: partitions.map((key) => ({
              partitionIndex: key.partition,
              timestamp: wantedOf(key).timestamp,
            })),
          })),
          timeoutMs: call.requestTimeoutMs,
        };
        const { body } = await call.request(target, ListOffsets, request, { versionMin });
        for (const { name, partitions } of body.topics) {
          for (const found of partitions) {
            const key = { topic: name, partition: found.partitionIndex };
            tracker.complete(key, found.errorCode, null, () => foundOffset(found));
          }
        }
      },
    });
  }

  /**
   * Returns the offset at which each leader epoch ends in its log. That is undefined for the current epoch, and if the
   * leader does not report it on the first attempt.
   *
   * @internal
   */
  async epochEnds(
    epochs: readonly (TopicPartition & { readonly leaderEpoch: number })[],
    options: CallOptions = {},
  ): Promise<(number | undefined)[]> {
    if (epochs.length === 0) return [];
    const call = new AdminCall(this.#scope, options);
    const { cluster } = this.#scope;
    await cluster.refresh([...new Set(epochs.map(({ topic }) => topic))]);
    const ends = epochs.map(async ({ topic, partition, leaderEpoch }) => {
      const state = cluster.image.topics.get(topic)?.partitions[partition];
      if (state === undefined || state.leader < 0 || state.leaderEpoch <= leaderEpoch) return undefined;
      const topics = [{ topic, partitions: [{ partition, currentLeaderEpoch: state.leaderEpoch, leaderEpoch }] }];
      const { body } = await call.request({ kind: 'node', nodeId: state.leader }, OffsetForLeaderEpoch, { topics });
      const end = body.topics[0]?.partitions[0];
      return end?.errorCode === 0 ? unlessNegative(Number(end.endOffset)) : undefined;
    });
    return await Promise.all(ends.map((end) => end.catch(() => undefined)));
  }
}

type Found = Decoded<typeof ListOffsets.response>['topics'][number]['partitions'][number];

function wanted(at: OffsetQuerySpec): { timestamp: number; versionMin: number } {
  if (typeof at !== 'string') {
    return { timestamp: requireInteger(at.timestampMs, 'timestampMs', 0, Number.MAX_SAFE_INTEGER), versionMin: 1 };
  }
  if (Object.hasOwn(SPECS, at)) return SPECS[at];
  throw new KafkaError(
    'MISUSE',
    `the offset spec must be one of ${Object.keys(SPECS).join(', ')} or { timestampMs }, got ${String(at)}`,
  );
}

function foundOffset({ offset, timestamp, leaderEpoch }: Found): ListedOffset {
  return {
    offset: toOptionalInteger(offset, 'the offset'),
    timestampMs: toOptionalInteger(timestamp, 'the timestamp'),
    leaderEpoch: unlessNegative(leaderEpoch),
  };
}
