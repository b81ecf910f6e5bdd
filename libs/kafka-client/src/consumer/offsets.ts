import { ExponentialBackoff, sleep } from '@trunkline/kernel';
import { type Decoded, ListOffsets } from '@trunkline/kafka-protocol';
import type { Cluster, PartitionImage } from '../cluster/cluster.js';
import { KafkaError } from '../error.js';
import type { IsolationLevel } from './fetcher-options.js';

/**
 * Selects an offset: either end of the log, the record with the largest timestamp (Kafka 3.0), or the first record at
 * or after a time in epoch milliseconds.
 */
export type OffsetSpec = 'earliest' | 'latest' | 'max-timestamp' | number;

export interface OffsetLookup {
  /** With `read_committed`, `latest` is the last stable offset. Default: `read_uncommitted`. */
  readonly isolationLevel?: IsolationLevel;
  /** Time limit of the whole lookup. Default: 30,000 ms. */
  readonly timeoutMs?: number;
  readonly signal?: AbortSignal;
}

/** The lookup result for one partition. */
export interface FoundOffset {
  readonly topic: string;
  readonly partition: number;
  /** -1 if no record matches or there is an error. */
  readonly offset: number;
  /** The record's timestamp; -1 for `earliest` and `latest`. */
  readonly timestampMs: number;
  /** The leader epoch of the record or of the log end; -1 if unknown. */
  readonly leaderEpoch: number;
  readonly error: KafkaError | undefined;
}

interface PartitionLookup {
  readonly topic: string;
  readonly partition: number;
  found: FoundOffset | undefined;
  /** The error of the last attempt. */
  lastError: KafkaError | undefined;
}

const SPECIAL = { latest: -1, earliest: -2, 'max-timestamp': -3 } as const;
/** The version required for special timestamps of -3 and below (KIP-734). */
const MAX_TIMESTAMP_VERSION = 7;
const TIMEOUT_MS = 30_000;
const BACKOFF = { initialMs: 50, maxMs: 1_000 };
/** Limits each request, so that one unresponsive leader does not use up the time of the whole lookup. */
const REQUEST_TIMEOUT_MS = 10_000;

/**
 * Looks up an offset in each partition with ListOffsets, and returns the results in the given order. Retriable errors
 * are retried until the timeout.
 *
 * Resolves even if partitions fail, because each result has its own error. Rejects with MISUSE for an invalid spec.
 */
export async function offsetsFor(
  cluster: Cluster,
  partitions: readonly { readonly topic: string; readonly partition: number }[],
  spec: OffsetSpec,
  options: OffsetLookup = {},
): Promise<readonly FoundOffset[]> {
  const timestamp = typeof spec === 'number' ? spec : SPECIAL[spec];
  if (!Number.isSafeInteger(timestamp) || (typeof spec === 'number' && spec < 0)) {
    throw new KafkaError('MISUSE', `invalid offset spec: ${String(spec)}`, {
      advice: 'use earliest, latest, max-timestamp, or a time in epoch milliseconds',
    });
  }
  const lookup = new Map<string, PartitionLookup>();
  for (const { topic, partition } of partitions) {
    lookup.set(`${topic}/${partition}`, { topic, partition, found: undefined, lastError: undefined });
  }
  await new OffsetSearch(cluster, timestamp, options).run([...lookup.values()]);
  return partitions.map(({ topic, partition }) => lookup.get(`${topic}/${partition}`)!.found!);
}

/** Runs one lookup over as many rounds as it needs. */
class OffsetSearch {
  readonly #deadlineMs: number;

  constructor(
    private readonly cluster: Cluster,
    private readonly timestamp: number,
    private readonly options: OffsetLookup,
  ) {
    this.#deadlineMs = cluster.ports.clock.monotonicMs() + (options.timeoutMs ?? TIMEOUT_MS);
  }

  async run(all: readonly PartitionLookup[]): Promise<void> {
    let left = all;
    const backoff = new ExponentialBackoff(BACKOFF);
    for (;;) {
      await this.#round(left);
      left = left.filter(({ found }) => found === undefined);
      if (left.length === 0) return;
      const leftMs = this.#deadlineMs - this.cluster.ports.clock.monotonicMs();
      if (leftMs <= 0 || this.#isAborted()) break;
      await sleep(this.cluster, Math.min(backoff.next(), leftMs), this.options.signal);
      if (this.#isAborted()) break;
      await this.cluster.refresh([...new Set(left.map(({ topic }) => topic))]).catch(() => {});
    }
    for (const one of left)
      this.#settle(one, one.lastError ?? new KafkaError('TIMED_OUT', 'the offset lookup timed out'));
  }

  #isAborted(): boolean {
    return this.options.signal?.aborted === true;
  }

  async #round(left: readonly PartitionLookup[]): Promise<void> {
    const byLeader = new Map<number, { readonly lookup: PartitionLookup; readonly image: PartitionImage }[]>();
    await Promise.all([...new Set(left.map(({ topic }) => topic))].map((topic) => this.#known(topic)));
    for (const lookup of left) {
      const image = this.cluster.image.topics.get(lookup.topic)?.partitions[lookup.partition];
      if (image === undefined || image.leader < 0) {
        const code = image === undefined ? 'UNKNOWN_TOPIC_OR_PARTITION' : 'LEADER_NOT_AVAILABLE';
        lookup.lastError = new KafkaError(code, 'no leader is known', { about: nameOf(lookup) });
        continue;
      }
      byLeader.getOrInsert(image.leader, []).push({ lookup, image });
    }
    await Promise.all([...byLeader].map(([leader, group]) => this.#send(leader, group)));
  }

  async #known(topic: string): Promise<void> {
    await this.cluster.topic(topic).catch(() => undefined);
  }

  async #send(
    leader: number,
    group: readonly { readonly lookup: PartitionLookup; readonly image: PartitionImage }[],
  ): Promise<void> {
    const topics = new Map<string, { partitionIndex: number; currentLeaderEpoch: number; timestamp: number }[]>();
    for (const { lookup, image } of group) {
      const row = {
        partitionIndex: lookup.partition,
        currentLeaderEpoch: image.leaderEpoch,
        timestamp: this.timestamp,
      };
      topics.getOrInsert(lookup.topic, []).push(row);
    }
    const leftMs = Math.ceil(this.#deadlineMs - this.cluster.ports.clock.monotonicMs());
    const timeoutMs = Math.max(1, Math.min(REQUEST_TIMEOUT_MS, leftMs));
    const { isolationLevel, signal } = this.options;
    try {
      const { body } = await this.cluster.request(
        { kind: 'node', nodeId: leader },
        ListOffsets,
        {
          replicaId: -1,
          isolationLevel: isolationLevel === 'read_committed' ? 1 : 0,
          topics: [...topics].map(([name, rows]) => ({ name, partitions: rows })),
          timeoutMs,
        },
        {
          timeoutMs,
          ...(this.timestamp < SPECIAL.earliest && { versionMin: MAX_TIMESTAMP_VERSION }),
          ...(signal !== undefined && { signal }),
        },
      );
      for (const { lookup } of group) {
        lookup.lastError = new KafkaError(
          'PROTOCOL_VIOLATION',
          "the broker's response does not include this partition",
          {
            about: nameOf(lookup),
          },
        );
      }
      this.#onResponse(body, new Map(group.map(({ lookup }) => [`${lookup.topic}/${lookup.partition}`, lookup])));
    } catch (reason) {
      const error = KafkaError.from(reason, 'DISCONNECTED');
      for (const { lookup } of group) this.#failed(lookup, error);
    }
  }

  #onResponse(response: Decoded<(typeof ListOffsets)['response']>, group: ReadonlyMap<string, PartitionLookup>): void {
    for (const { name, partitions } of response.topics) {
      for (const { partitionIndex, errorCode, offset, timestamp, leaderEpoch } of partitions) {
        const lookup = group.get(`${name}/${partitionIndex}`);
        if (lookup === undefined || lookup.found !== undefined) continue;
        const error = KafkaError.ofCode(errorCode, nameOf(lookup));
        if (error !== undefined) {
          this.#failed(lookup, error);
          continue;
        }
        if (offset < -1n || offset > Number.MAX_SAFE_INTEGER) {
          const about = nameOf(lookup);
          this.#settle(
            lookup,
            new KafkaError('PROTOCOL_VIOLATION', `the broker returned the invalid offset ${offset}`, { about }),
          );
          continue;
        }
        lookup.found = {
          topic: lookup.topic,
          partition: lookup.partition,
          offset: Number(offset),
          timestampMs: Number(timestamp),
          leaderEpoch,
          error: undefined,
        };
      }
    }
  }

  #failed(lookup: PartitionLookup, error: KafkaError): void {
    if (!error.retriable) this.#settle(lookup, error);
    else {
      lookup.lastError = error;
      this.cluster.invalidateLeader(lookup.topic, lookup.partition);
    }
  }

  #settle(lookup: PartitionLookup, error: KafkaError): void {
    const { topic, partition } = lookup;
    lookup.found = { topic, partition, offset: -1, timestampMs: -1, leaderEpoch: -1, error };
  }
}

function nameOf({ topic, partition }: PartitionLookup): string {
  return `topic ${topic}/${partition}`;
}
