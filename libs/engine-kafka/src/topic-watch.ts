import type { SubscriptionOptions } from '@trunkline/bus/engine';
import type { Cluster, TopicImage, TopicPartition } from '@trunkline/kafka-client';
import { type Timer, ZERO_UUID } from '@trunkline/kernel';

/** How often the metadata of a deleted topic is requested. */
const POLL_MS = 1_000;
/** A topic that is missing for this many polls is probably not about to be re-created by an operator. */
const ABANDONED_POLLS = 4;

export interface TopicWatchListener {
  /** The topic has more partitions than before, or was re-created with any number of them. */
  changed(topic: TopicImage, isRecreated: boolean): void;
  /** The topic has been missing for several seconds. Repeated until it exists again. */
  abandoned(name: string): void;
}

/** Tracks the topics of a subscription: added partitions, deletion and re-creation. */
export class TopicWatch {
  readonly #initial = new Map<string, TopicImage>();
  readonly #current = new Map<string, TopicImage>();
  readonly #watched: { release(): void };
  readonly #unsubscribe: () => void;
  #timer: Timer | undefined;
  #polls = 0;

  /** `topics`: as they were when the subscription started. */
  constructor(
    private readonly cluster: Cluster,
    topics: readonly TopicImage[],
    private readonly listener: TopicWatchListener,
  ) {
    for (const topic of topics) {
      this.#initial.set(topic.name, topic);
      this.#current.set(topic.name, topic);
    }
    this.#watched = cluster.watch([...this.#initial.keys()]);
    this.#unsubscribe = cluster.onImage(() => this.check());
  }

  /** Whether a partition was created after the subscription started, so that all of its messages are new. */
  isNew({ topic, partition }: TopicPartition): boolean {
    const initial = this.#initial.get(topic)!;
    return partition >= initial.partitions.length || isRecreated(initial.topicId, this.#current.get(topic)!);
  }

  /** Reports what has changed since the last check. */
  check(): void {
    for (const [name, known] of this.#current) {
      const topic = this.cluster.image.topics.get(name);
      if (topic === undefined || topic.partitions.length === 0) continue;
      const isOther = isRecreated(known.topicId, topic);
      // A topic never shrinks: a lower count comes from a broker with stale metadata.
      if (!isOther && topic.partitions.length <= known.partitions.length) continue;
      this.#current.set(name, topic);
      this.listener.changed(topic, isOther);
    }
    if (this.#missing().length === 0) this.#polls = 0;
    else this.#timer ??= this.cluster.after(POLL_MS, () => this.#poll());
  }

  close(): void {
    this.#unsubscribe();
    this.#watched.release();
    this.#timer?.cancel();
  }

  #missing(): readonly string[] {
    return [...this.#current.keys()].filter((name) => !this.cluster.image.topics.has(name));
  }

  #poll(): void {
    this.#timer = undefined;
    this.#polls += 1;
    for (const name of this.#missing()) {
      this.cluster.invalidateLeader(name, 0); // The response triggers the next check.
      if (this.#polls % ABANDONED_POLLS === 0) this.listener.abandoned(name);
    }
  }
}

/** Health's reason if one of `channels` has been deleted. That causes no fetch error, because nothing is left to fetch. */
export function missingTopicError(cluster: Cluster, channels: readonly string[]): string | undefined {
  const missing = channels.find((name) => !cluster.image.topics.has(name));
  return missing === undefined ? undefined : `topic ${missing} does not exist any more`;
}

export function reportRecreated(cluster: Cluster, { recreated }: SubscriptionOptions, topic: string): void {
  cluster.ports.logger.warn(`topic ${topic} was deleted and re-created; reading the new topic from its start`);
  recreated?.(topic);
}

/** Whether `topic` is a different topic from the one that had this ID. Always false on brokers without topic IDs. */
export function isRecreated(topicId: TopicImage['topicId'], topic: TopicImage): boolean {
  return topicId !== ZERO_UUID && topic.topicId !== ZERO_UUID && topicId !== topic.topicId;
}
