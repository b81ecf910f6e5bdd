import type { Uuid } from '@trunkline/kernel';
import { FetchPartition, type PartitionFetchRequest, type PartitionFetchResult, keyOf } from './fetch-partition.js';

/** Session epochs start at 1 and wrap around to 1. */
const LAST_EPOCH = 0x7fff_ffff;

export function epochAfter(epoch: number): number {
  return epoch === LAST_EPOCH ? 1 : epoch + 1;
}

/**
 * The partitions that a session fetch adds, changes and forgets. Ids are zero before version 13; names are empty from
 * then on.
 */
export interface SessionChanges {
  readonly topics: readonly {
    readonly topic: string;
    readonly topicId: Uuid;
    readonly partitions: readonly (PartitionFetchRequest & { readonly partition: number })[];
  }[];
  readonly forgottenTopicsData: readonly {
    readonly topic: string;
    readonly topicId: Uuid;
    readonly partitions: readonly number[];
  }[];
}

/**
 * The state that a client and this broker share between fetches (KIP-227): the requested partitions, and what was last
 * sent for each. A partition that returned data moves to the end of the serving order.
 */
export class FetchSession {
  /** The epoch that the next fetch must have. */
  epoch = 1;
  usedMs: number;
  #weight = 0;
  readonly #partitions = new Map<string, FetchPartition>();

  constructor(
    readonly id: number,
    readonly usesTopicIds: boolean,
    readonly createdMs: number,
    partitions: Iterable<FetchPartition>,
  ) {
    this.usedMs = createdMs;
    for (const partition of partitions) this.#add(partition);
  }

  /** The session's size in partitions, where a partition with a long topic name counts as several. */
  get weight(): number {
    return this.#weight;
  }

  get size(): number {
    return this.#partitions.size;
  }

  /** The partitions in serving order. */
  get partitions(): readonly FetchPartition[] {
    return [...this.#partitions.values()];
  }

  change({ topics, forgottenTopicsData }: SessionChanges): void {
    for (const { topic, topicId, partitions } of topics) {
      for (const params of partitions) this.#update(topic, topicId, params.partition, params);
    }
    for (const { topic, topicId, partitions } of forgottenTopicsData) {
      for (const index of partitions) this.#forget(keyOf(topic, topicId, index));
    }
  }

  /** Selects the results that an incremental response must include, and marks them as sent. */
  selectChanged<Result extends PartitionFetchResult & { readonly of: FetchPartition }>(
    results: readonly Result[],
  ): readonly Result[] {
    const changed = results.filter((response) => response.of.mustSend(response));
    for (const response of changed) {
      response.of.markSent(response);
      if (response.sizeBytes > 0) this.#toEnd(response.of);
    }
    return changed;
  }

  #update(topic: string, topicId: Uuid, index: number, params: PartitionFetchRequest): void {
    const at = keyOf(topic, topicId, index);
    const known = this.#partitions.get(at);
    if (known === undefined) this.#add(new FetchPartition(nameOf(topic), topicId, index, params));
    else known.update(params);
  }

  #add(partition: FetchPartition): void {
    const { key } = partition;
    this.#partitions.set(key, partition);
    this.#weight += weightOf(key);
  }

  #forget(key: string): void {
    if (this.#partitions.delete(key)) this.#weight -= weightOf(key);
  }

  #toEnd(partition: FetchPartition): void {
    const { key } = partition;
    if (this.#partitions.size > 1 && this.#partitions.delete(key)) this.#partitions.set(key, partition);
  }
}

/**
 * The partitions of a full fetch. A topic is identified by either its name or its id; the other is empty or zero. As in
 * Kafka, a duplicated partition keeps its first position and its last parameters.
 */
export function partitionsOf(topics: SessionChanges['topics']): FetchPartition[] {
  const request = new Map<string, FetchPartition>();
  for (const { topic, topicId, partitions } of topics) {
    for (const params of partitions) {
      const partition = new FetchPartition(nameOf(topic), topicId, params.partition, params);
      request.set(partition.key, partition);
    }
  }
  return [...request.values()];
}

/** A partition holds its topic's name twice: as the name and in its key. */
function weightOf(key: string): number {
  return 1 + Math.floor(key.length / 100);
}

function nameOf(topic: string): string | undefined {
  return topic === '' ? undefined : topic;
}
