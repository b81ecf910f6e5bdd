/** The server-side assignors, by the names that clients use. */
export type AssignorName = 'uniform' | 'range';

/** The broker's settings for consumer groups. Timeouts are GROUP configs, and come from the `GroupEnvironment`. */
export interface ConsumerGroupConfig {
  /** group.consumer.max.size: members of one group. */
  readonly sizeMax: number;
  /** group.consumer.assignors. Never empty; the first is the default. */
  readonly assignors: readonly AssignorName[];
  /** group.consumer.migration.policy: whether a classic group with members may become a consumer group. */
  readonly allowsUpgrade: boolean;
  /** group.consumer.migration.policy: whether a consumer group with only classic members becomes a classic group. */
  readonly allowsDowngrade: boolean;
}

/** Kafka's defaults. */
export const DEFAULT_CONSUMER_GROUP_CONFIG: ConsumerGroupConfig = Object.freeze({
  sizeMax: 2 ** 31 - 1,
  assignors: ['uniform', 'range'] as const,
  allowsUpgrade: true,
  allowsDowngrade: true,
});
