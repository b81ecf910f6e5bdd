import { type Timer, asError } from '@trunkline/kernel';
import { Metadata } from '@trunkline/kafka-protocol';
import type { Cluster, ClusterImage, TopicImage } from '../cluster/cluster.js';
import { KafkaError } from '../error.js';
import type { GroupSettings } from './group-options.js';
import type { TopicsToAssign } from './classic/subscription.js';

const NO_RACKS: ReadonlySet<string> = new Set();

/** A topic at the time of the leader's assignment: its metadata and the racks of each partition's replicas. */
interface LedTopic {
  readonly topic: TopicImage | undefined;
  readonly brokers: ClusterImage['brokers'];
  readonly racks: readonly ReadonlySet<string>[];
}

/** The timeout for listing all topics. */
const LIST_TIMEOUT_MS = 30_000;

/**
 * Watches the topics that a member subscribes to and, while it is the leader, those of the whole group. It requests a
 * rebalance when the topics matching a pattern change or when partitions are added.
 */
export class GroupTopics {
  #subscribed: readonly string[];
  /** While the member is the leader: each of the group's topics as of the last assignment. */
  #led: ReadonlyMap<string, LedTopic> = new Map();
  /** The last known rack of each broker, so that a broker that is temporarily down does not count as moved. */
  readonly #racks = new Map<number, string>();
  #watched: { release(): void } | undefined;
  #stopImage: (() => void) | undefined;
  #timer: Timer | undefined;
  #isClosed = false;

  constructor(
    private readonly cluster: Cluster,
    private readonly settings: GroupSettings,
    private readonly changed: (reason: string) => void,
  ) {
    this.#subscribed = settings.topics;
  }

  /** The sorted topic names. With a pattern, these are the topics that matched at the last check. */
  get subscribed(): readonly string[] {
    return this.#subscribed;
  }

  /** Call before the first join. Throws if the topics for a pattern cannot be listed. */
  async open(): Promise<void> {
    this.#stopImage ??= this.cluster.onImage(() => this.#checkForChanges());
    if (this.settings.pattern === undefined || this.settings.protocol === 'consumer') return;
    this.#subscribed = await this.#matching(anchored(this.settings.pattern));
    this.#scheduleMatch();
  }

  /** Subscribes to nothing from now on. */
  clear(): void {
    this.#subscribed = [];
    this.changed('it has unsubscribed');
  }

  /** Loads partition counts and racks for an assignment, and watches these topics from now on. */
  async lead(topics: readonly string[]): Promise<TopicsToAssign> {
    const wanted = [...new Set(topics)];
    this.#led = new Map(); // Changes before the assignment is computed belong to this rebalance.
    const watched = this.cluster.watch(wanted);
    this.#watched?.release();
    this.#watched = watched;
    // Cached metadata is good enough, as in Java. The rebalance does not wait, and added partitions are detected later.
    const missing = wanted.filter((topic) => !this.cluster.image.topics.has(topic));
    if (missing.length > 0) await this.cluster.refresh(missing);
    const led = new Map(wanted.map((topic) => [topic, this.#ledOf(topic)]));
    this.#led = led;
    return {
      partitionsOf: (topic) => led.get(topic)?.racks.length ?? 0,
      racksOf: (topic, partition) => led.get(topic)?.racks[partition] ?? NO_RACKS,
    };
  }

  /** Stops watching, because another member is the leader. */
  follow(): void {
    if (this.#led.size > 0) this.#led = new Map();
    this.#watched?.release();
    this.#watched = undefined;
  }

  close(): void {
    this.#isClosed = true;
    this.#stopImage?.();
    this.#timer?.cancel();
    this.follow();
  }

  #checkForChanges(): void {
    for (const [topic, was] of this.#led) {
      const { image } = this.cluster;
      if (was.topic === image.topics.get(topic) && was.brokers === image.brokers) continue;
      const now = this.#ledOf(topic);
      const change = this.#changeOf(was, now);
      if (change === undefined) continue;
      this.#led = new Map([...this.#led.keys()].map((name) => [name, this.#ledOf(name)]));
      this.changed(`topic ${topic} has ${change}`);
      return;
    }
  }

  /** As in Java, replica racks matter only if the leader has a rack itself. */
  #changeOf(was: LedTopic, now: LedTopic): string | undefined {
    const [before, count] = [was.racks.length, now.racks.length];
    if (before !== count) return `${count} partitions, not ${before}`;
    if (this.settings.rack === undefined) return undefined;
    const isSame = was.racks.every((racks, partition) => areSame(racks, now.racks[partition]!));
    return isSame ? undefined : 'replicas in other racks';
  }

  #ledOf(name: string): LedTopic {
    const { topics, brokers } = this.cluster.image;
    const topic = topics.get(name);
    for (const { nodeId, rack = '' } of brokers.values()) this.#racks.set(nodeId, rack);
    const racks = (topic?.partitions ?? []).map(({ replicas }) => {
      const named = replicas.map((nodeId) => this.#racks.get(nodeId) ?? '');
      return new Set(named.filter((rack) => rack !== ''));
    });
    return { topic, brokers, racks };
  }

  #scheduleMatch(): void {
    if (this.#isClosed) return;
    this.#timer = this.cluster.after(this.settings.patternRefreshMs, () => void this.#match());
  }

  async #match(): Promise<void> {
    const { pattern } = this.settings;
    if (pattern === undefined) return;
    try {
      const matching = await this.#matching(anchored(pattern));
      const isSame = matching.join() === this.#subscribed.join();
      this.#subscribed = matching;
      if (!isSame && !this.#isClosed) this.changed(`${matching.length} topics match ${String(pattern)}`);
    } catch (reason) {
      this.cluster.ports.logger.warn('failed to list topics for a pattern subscription', {
        reason: asError(reason).message,
      });
    }
    this.#scheduleMatch();
  }

  async #matching(pattern: RegExp): Promise<string[]> {
    const { body } = await this.cluster.request(
      { kind: 'anyone' },
      Metadata,
      { topics: null, allowAutoTopicCreation: false },
      { timeoutMs: LIST_TIMEOUT_MS, versionMin: 4 },
    );
    KafkaError.check(body.errorCode, 'the list of topics');
    return body.topics
      .filter(({ errorCode, isInternal, name }) => errorCode === 0 && !isInternal && pattern.test(name ?? ''))
      .map(({ name }) => name ?? '')
      .toSorted();
  }
}

function areSame(some: ReadonlySet<string>, others: ReadonlySet<string>): boolean {
  if (some.size !== others.size) return false;
  for (const one of some) if (!others.has(one)) return false;
  return true;
}

/** Anchors a pattern, so that it matches full topic names as in Java. */
export function anchored(pattern: string | RegExp): RegExp {
  return new RegExp(`^(?:${typeof pattern === 'string' ? pattern : pattern.source})$`, 'u');
}
