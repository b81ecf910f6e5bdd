import type { Uuid } from '@trunkline/kernel';
import { FetchPartition, type PartitionWish, type Tellable, keyOf } from './fetch-partition.js';

/** Epochs of a session run from 1 and over to 1 again. */
const LAST_EPOCH = 0x7fff_ffff;

export function epochAfter(epoch: number): number {
  return epoch === LAST_EPOCH ? 1 : epoch + 1;
}

/** What a fetch of a session adds, changes and forgets. Below version 13 ids are zero, from there on names are empty. */
export interface SessionChanges {
  readonly topics: readonly {
    readonly topic: string;
    readonly topicId: Uuid;
    readonly partitions: readonly (PartitionWish & { readonly partition: number })[];
  }[];
  readonly forgottenTopicsData: readonly {
    readonly topic: string;
    readonly topicId: Uuid;
    readonly partitions: readonly number[];
  }[];
}

/**
 * What a client and this broker both remember between its fetches (KIP-227): the partitions asked for, and what was
 * last told of each. The order is that in which they are served: who got data goes to the end.
 */
export class FetchSession {
  /** The epoch that the next fetch must name. */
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

  /** In the order in which they are to be served. */
  get partitions(): readonly FetchPartition[] {
    return [...this.#partitions.values()];
  }

  change({ topics, forgottenTopicsData }: SessionChanges): void {
    for (const { topic, topicId, partitions } of topics) {
      for (const wish of partitions) this.#ask(topic, topicId, wish.partition, wish);
    }
    for (const { topic, topicId, partitions } of forgottenTopicsData) {
      for (const index of partitions) this.#forget(keyOf(topic, topicId, index));
    }
  }

  /** Of these, what an incremental answer must hold; it counts as told. */
  tell<Answer extends Tellable & { readonly of: FetchPartition }>(answers: readonly Answer[]): readonly Answer[] {
    const news = answers.filter((answer) => answer.of.isNews(answer));
    for (const answer of news) {
      answer.of.told(answer);
      if (answer.sizeBytes > 0) this.#toEnd(answer.of);
    }
    return news;
  }

  #ask(topic: string, topicId: Uuid, index: number, wish: PartitionWish): void {
    const at = keyOf(topic, topicId, index);
    const known = this.#partitions.get(at);
    if (known === undefined) this.#add(new FetchPartition(nameOf(topic), topicId, index, wish));
    else known.ask(wish);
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
 * What a full fetch asks for. Only one of name and id tells the topic apart; the other is empty or zero. Of a partition
 * that stands more than once the last wish holds, in the place of the first, as in Kafka.
 */
export function partitionsOf(topics: SessionChanges['topics']): FetchPartition[] {
  const asked = new Map<string, FetchPartition>();
  for (const { topic, topicId, partitions } of topics) {
    for (const wish of partitions) {
      const partition = new FetchPartition(nameOf(topic), topicId, wish.partition, wish);
      asked.set(partition.key, partition);
    }
  }
  return [...asked.values()];
}

/** A partition holds its topic's name twice: as the name and in its key. */
function weightOf(key: string): number {
  return 1 + Math.floor(key.length / 100);
}

function nameOf(topic: string): string | undefined {
  return topic === '' ? undefined : topic;
}
