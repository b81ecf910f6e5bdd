import { atLeast, between } from './checks.js';
import { type ConfigDefinition, define } from './definition.js';

/** The limits of share groups, and the share coordinator. */
export const BROKER_SHARE_CONFIGS: readonly ConfigDefinition[] = [
  ...bounds('record.lock.duration.ms', ['15000', 1_000, 30_000], ['60000', 30_000, 3_600_000]),
  ...bounds('delivery.count.limit', ['2', 2, 5], ['10', 5, 25]),
  ...bounds('partition.max.record.locks', ['100', 100, 2_000], ['4000', 2_000, 10_000]),
  define('group.share.max.share.sessions', 'INT', '2000', 'Maximum number of share sessions on this broker.', {
    check: atLeast(1),
  }),
  define(
    'share.coordinator.state.topic.num.partitions',
    'INT',
    '50',
    'Partitions of __share_group_state. If unset, offsets.topic.num.partitions applies.',
    { check: between(1, 10_000) },
  ),
  define(
    'share.coordinator.state.topic.replication.factor',
    'SHORT',
    '1',
    'Replicas of __share_group_state. If unset, offsets.topic.replication.factor applies.',
    { check: atLeast(1) },
  ),
  define(
    'share.coordinator.state.topic.min.isr',
    'SHORT',
    '1',
    'min.insync.replicas of __share_group_state. If unset, it is 2 with three or more replicas.',
    { check: atLeast(1) },
  ),
  define('share.coordinator.state.topic.segment.bytes', 'INT', '104857600', 'Segment size of __share_group_state.', {
    check: atLeast(1),
  }),
  define('share.coordinator.write.timeout.ms', 'INT', '5000', 'Milliseconds a write of share state may take.', {
    check: atLeast(1),
  }),
];

type Bound = readonly [defaultValue: string, lowest: number, highest: number];

/** The range within which a group may set a config. */
function bounds(name: string, min: Bound, max: Bound): readonly ConfigDefinition[] {
  const row = (side: string, word: string, [defaultValue, lowest, highest]: Bound): ConfigDefinition =>
    define(`group.share.${side}.${name}`, 'INT', defaultValue, `${word} share.${name} that a group may set.`, {
      check: between(lowest, highest),
    });
  return [row('min', 'Lowest', min), row('max', 'Highest', max)];
}
