import {
  type ConsumerGroupConfig,
  DEFAULT_CONSUMER_GROUP_CONFIG,
  DEFAULT_GROUP_CONFIG,
  DEFAULT_SHARD_RUNTIME_CONFIG,
  type GroupConfig,
  type ShardRuntimeConfig,
} from '@trunkline/broker-coordinator';
import { listOf } from '@trunkline/broker-metadata';
import type { BrokerConfig } from '../config/broker-config.js';

const MINUTE_MS = 60_000;

/** Reads the limits and timeouts of groups from their Kafka settings. */
export function groupConfigOf(config: BrokerConfig): GroupConfig {
  const integer = (name: string): number => config.integer(name);
  return {
    ...DEFAULT_GROUP_CONFIG,
    sessionTimeoutMsMin: integer('group.min.session.timeout.ms'),
    sessionTimeoutMsMax: integer('group.max.session.timeout.ms'),
    initialRebalanceDelayMs: integer('group.initial.rebalance.delay.ms'),
    groupSizeMax: integer('group.max.size'),
    offsetMetadataLengthMax: integer('offset.metadata.max.bytes'),
    offsetsRetentionMs: integer('offsets.retention.minutes') * MINUTE_MS,
    offsetsRetentionCheckIntervalMs: integer('offsets.retention.check.interval.ms'),
    consumer: consumerGroupConfigOf(config),
    shareGroupSizeMax: integer('group.share.max.size'),
  };
}

function consumerGroupConfigOf(config: BrokerConfig): ConsumerGroupConfig {
  const policy = config.text('group.consumer.migration.policy')?.toLowerCase();
  const builtIn = DEFAULT_CONSUMER_GROUP_CONFIG.assignors;
  // Kafka also accepts Java class names. Those of its own assignors end with UniformAssignor and RangeAssignor.
  const assignors = listOf(config.text('group.consumer.assignors') ?? '').flatMap((entry) =>
    builtIn.filter((name) => entry === name || entry.toLowerCase().endsWith(`.${name}assignor`)),
  );
  return {
    sizeMax: config.integer('group.consumer.max.size'),
    assignors: assignors.length === 0 ? builtIn : assignors,
    allowsUpgrade: policy === 'upgrade' || policy === 'bidirectional',
    allowsDowngrade: policy === 'downgrade' || policy === 'bidirectional',
  };
}

export function shardRuntimeConfigOf(config: BrokerConfig): ShardRuntimeConfig {
  return { ...DEFAULT_SHARD_RUNTIME_CONFIG, commitTimeoutMs: config.integer('offsets.commit.timeout.ms') };
}
