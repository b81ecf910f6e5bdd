import type { Uuid } from '@trunkline/kernel';

/** A topic, as far as assignments depend on it. */
export interface AssignableTopic {
  readonly id: Uuid;
  readonly name: string;
  readonly partitions: { readonly length: number };
}

/** The cluster's topics at one moment. */
export interface TopicCatalog {
  /** Differs whenever the topics may differ. */
  readonly version: number;
  byName(name: string): AssignableTopic | undefined;
  byId(id: Uuid): AssignableTopic | undefined;
}

/** What groups read from their broker. Every method returns the current value. */
export interface GroupEnvironment {
  topics(): TopicCatalog;
  /** The value of a GROUP config such as `consumer.session.timeout.ms`: the group's own, or else the broker's. */
  groupConfig(groupId: string, name: string): string;
  /** Whether the memory for groups allows a group to grow by this estimate. A rejection is logged. */
  admits(groupId: string, growthBytes: number, isNewGroup: boolean): boolean;
  /** How much longer than `offsetsRetentionMs` a classic group keeps its offsets of a topic. Default: 0. */
  extraOffsetRetentionMs?(groupId: string, topic: string): number;
}

const NO_TOPICS: TopicCatalog = { version: 0, byName: () => undefined, byId: () => undefined };

/** For a shard that serves only classic groups: no topics, Kafka's default timeouts and no memory limit. */
export const EMPTY_GROUP_ENVIRONMENT: GroupEnvironment = {
  topics: () => NO_TOPICS,
  groupConfig: (_groupId, name) => (name.endsWith('.session.timeout.ms') ? '45000' : '5000'),
  admits: () => true,
};
