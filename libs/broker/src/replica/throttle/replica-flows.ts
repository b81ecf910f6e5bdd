import type { Clock } from '@trunkline/kernel';
import {
  CONFIG_RESOURCE_TYPES,
  type MetadataDelta,
  type MetadataImage,
  type StaticBrokerConfig,
  brokerNumber,
  topicConfigText,
} from '@trunkline/broker-metadata';
import type { RateWindows } from './byte-rate.js';
import { ReplicaFlow } from './replica-flow.js';

/** The two sides of replication, as they appear in setting names. */
const SIDES = ['leader', 'follower'] as const;
type Side = (typeof SIDES)[number];

/**
 * Both directions of this node's replication traffic, throttled according to the metadata (KIP-73). The broker configs
 * `leader.replication.throttled.rate` and `follower.replication.throttled.rate` set the rates, and the topic configs
 * `leader.replication.throttled.replicas` and `follower.replication.throttled.replicas` select the partitions.
 */
export class ReplicaFlows {
  /** Traffic to the followers of partitions that this node leads. */
  readonly leader: ReplicaFlow;
  /** Traffic from the leaders of partitions that this node follows. */
  readonly follower: ReplicaFlow;
  readonly #throttled: Readonly<Record<Side, Map<string, ReadonlySet<number> | 'all'>>> = {
    leader: new Map(),
    follower: new Map(),
  };

  constructor(
    clock: Clock,
    private readonly statics: StaticBrokerConfig,
    windows: RateWindows,
  ) {
    this.leader = new ReplicaFlow(clock, windows);
    this.follower = new ReplicaFlow(clock, windows);
  }

  /** Applies a metadata change. Costs nothing if no config has changed. */
  apply({ deletedTopics, changedConfigs }: MetadataDelta, image: MetadataImage): void {
    if (deletedTopics.length === 0 && changedConfigs.length === 0) return;
    for (const side of SIDES) {
      const throttled = this.#throttled[side];
      for (const { name } of deletedTopics) throttled.delete(name);
      for (const { type, name } of changedConfigs) {
        if (type === CONFIG_RESOURCE_TYPES.topic) this.#read(throttled, name, side, image);
      }
      const perSecond = brokerNumber(image.configs, this.statics, `${side}.replication.throttled.rate`);
      this[side].throttle(perSecond, throttled);
    }
  }

  #read(throttled: Map<string, ReadonlySet<number> | 'all'>, topic: string, side: Side, image: MetadataImage): void {
    const name = `${side}.replication.throttled.replicas`;
    const partitions = throttledHere(
      topicConfigText(image.configs, this.statics, topic, name) ?? '',
      this.statics.nodeId,
    );
    if (partitions === undefined) throttled.delete(topic);
    else throttled.set(topic, partitions);
  }
}

/** The partitions that a list of `partition:broker` pairs, or `*`, throttles on one broker; undefined if none. */
export function throttledHere(replicas: string, nodeId: number): ReadonlySet<number> | 'all' | undefined {
  if (replicas.trim() === '*') return 'all';
  const pairs = replicas.split(',').map((pair) => pair.trim().split(':').map(Number));
  const here = new Set(pairs.flatMap(([partition, broker]) => (broker === nodeId ? [partition!] : [])));
  return here.size === 0 ? undefined : here;
}
