import { BROKER_SHARE_CONFIGS } from './broker-share-configs.js';
import { atLeast, between, listFrom, oneOfAnyCase, distinctList } from './checks.js';
import { define, type ConfigDefinition } from './definition.js';

const INT_MAX = '2147483647';

/** Classic groups and their offsets. */
const GROUPS: readonly ConfigDefinition[] = [
  define('group.min.session.timeout.ms', 'INT', '6000', 'Shortest session timeout that a group member may request.'),
  define('group.max.session.timeout.ms', 'INT', '1800000', 'Longest session timeout that a group member may request.'),
  define('group.initial.rebalance.delay.ms', 'INT', '0', 'Milliseconds an empty group waits for more members.', {
    check: atLeast(0),
  }),
  // Kafka has no default limit, which lets clients exhaust memory by joining. 200 is its default for share groups.
  define('group.max.size', 'INT', '200', 'Maximum number of members in a group.', { check: atLeast(1) }),
  define(
    'group.coordinator.rebalance.protocols',
    'LIST',
    'classic,consumer',
    'Without consumer, the consumer group protocol is off.',
    {
      check: listFrom(['classic', 'consumer', 'streams', 'share'], 'not empty'),
    },
  ),
  define('offset.metadata.max.bytes', 'INT', '4096', 'Maximum size of the metadata of a committed offset.', {
    check: atLeast(0),
  }),
  define('offsets.commit.timeout.ms', 'INT', '5000', 'Milliseconds a commit may wait for its replicas.', {
    check: atLeast(1),
  }),
  define(
    'offsets.retention.minutes',
    'INT',
    '10080',
    'Minutes an empty group’s offsets are kept. A group of the bus also gets the retention of its topic.',
    {
      check: atLeast(1),
    },
  ),
  define('offsets.retention.check.interval.ms', 'LONG', '600000', 'Interval between checks for expired offsets.', {
    check: atLeast(1),
  }),
  define(
    'offsets.topic.num.partitions',
    'INT',
    '50',
    'Partitions of __consumer_offsets; fixed once the topic is created.',
    {
      check: between(1, 10_000),
    },
  ),
  define(
    'offsets.topic.replication.factor',
    'SHORT',
    '1',
    'Replicas of __consumer_offsets and __trunkline_permits. In a cluster the default is 3, or the number of brokers if that is smaller.',
    { check: atLeast(1) },
  ),
  define('offsets.topic.segment.bytes', 'INT', '104857600', 'Segment size of __consumer_offsets.', {
    check: atLeast(1),
  }),
  define('offsets.topic.compression.codec', 'INT', '0', 'The codec of __consumer_offsets: 0, none.'),
];

/** The transaction coordinator and its log. */
const TRANSACTIONS: readonly ConfigDefinition[] = [
  define('transaction.max.timeout.ms', 'INT', '900000', 'Maximum transaction timeout.', {
    check: atLeast(1),
  }),
  define('transactional.id.expiration.ms', 'INT', '604800000', 'Milliseconds an unused transactional id is kept.', {
    check: atLeast(1),
  }),
  define(
    'transaction.state.log.num.partitions',
    'INT',
    '50',
    'Partitions of __transaction_state. If unset, offsets.topic.num.partitions applies.',
    {
      check: between(1, 10_000),
    },
  ),
  define(
    'transaction.state.log.replication.factor',
    'SHORT',
    '1',
    'Replicas of __transaction_state. If unset, offsets.topic.replication.factor applies.',
    {
      check: atLeast(1),
    },
  ),
  define(
    'transaction.state.log.min.isr',
    'INT',
    '1',
    'min.insync.replicas of __transaction_state. If unset, 2 with three or more replicas.',
    {
      check: atLeast(1),
    },
  ),
  define('transaction.state.log.segment.bytes', 'INT', '104857600', 'Segment size of __transaction_state.', {
    check: atLeast(1),
  }),
  define(
    'transaction.abort.timed.out.transaction.cleanup.interval.ms',
    'INT',
    '10000',
    'Interval between checks for timed-out transactions.',
    {
      check: atLeast(1),
    },
  ),
  define(
    'transaction.remove.expired.transaction.cleanup.interval.ms',
    'INT',
    '3600000',
    'Interval between checks for expired transactional ids.',
    { check: atLeast(1) },
  ),
  define(
    'transaction.partition.verification.enable',
    'BOOLEAN',
    'true',
    'Whether a write is checked against its transaction.',
    {
      update: 'cluster-wide',
    },
  ),
];

/** Consumer, share and streams groups: the defaults of the GROUP resource's configs. */
const NEW_GROUPS: readonly ConfigDefinition[] = [
  ...timeouts('consumer'),
  define('group.consumer.max.size', 'INT', INT_MAX, 'Maximum number of members in a consumer group.', {
    check: atLeast(1),
  }),
  define(
    'group.consumer.assignors',
    'LIST',
    'uniform,range',
    'The assignors of consumer groups, the default first. Only uniform and range exist.',
    {
      check: distinctList,
    },
  ),
  define(
    'group.consumer.migration.policy',
    'STRING',
    'bidirectional',
    'The directions in which a group may change between the classic and consumer protocols.',
    {
      check: oneOfAnyCase('disabled', 'downgrade', 'upgrade', 'bidirectional'),
    },
  ),
  ...timeouts('share'),
  define('group.share.max.size', 'INT', '200', 'Maximum number of members in a share group.', {
    check: between(1, 1000),
  }),
  define('group.share.delivery.count.limit', 'INT', '5', 'Maximum number of deliveries of a record to a share group.', {
    check: between(2, 10),
  }),
  define('group.share.record.lock.duration.ms', 'INT', '30000', 'Milliseconds a share group’s member holds a record.', {
    check: between(1000, 3_600_000),
  }),
  define(
    'group.share.partition.max.record.locks',
    'INT',
    '2000',
    'Maximum number of locked records per partition in a share group.',
    {
      check: between(100, 10_000),
    },
  ),
  ...timeouts('streams'),
  define('group.streams.max.size', 'INT', INT_MAX, 'Maximum number of members in a streams group.', {
    check: atLeast(1),
  }),
  define('group.streams.num.standby.replicas', 'INT', '0', 'Standby tasks of a streams group.', { check: atLeast(0) }),
  define('group.streams.initial.rebalance.delay.ms', 'INT', '3000', 'Milliseconds an empty streams group waits.', {
    check: atLeast(0),
  }),
];

/** Kafka's thread pool sizes, reported for tools that read them. */
const THREADS: readonly ConfigDefinition[] = [
  define('num.io.threads', 'INT', '8', 'No effect: requests share one event loop.', {
    check: atLeast(1),
    update: 'cluster-wide',
  }),
  define('num.network.threads', 'INT', '3', 'No effect: connections share one event loop.', {
    check: atLeast(1),
    update: 'cluster-wide',
  }),
  define('num.replica.fetchers', 'INT', '1', 'Concurrent fetches that a follower keeps open to each leader.', {
    check: atLeast(1),
    update: 'cluster-wide',
  }),
  define('background.threads', 'INT', '10', 'No effect: background work shares one event loop.', {
    check: atLeast(1),
    update: 'cluster-wide',
  }),
];

export const BROKER_GROUP_CONFIGS: readonly ConfigDefinition[] = [
  ...GROUPS,
  ...TRANSACTIONS,
  ...NEW_GROUPS,
  ...BROKER_SHARE_CONFIGS,
  ...THREADS,
];

function timeouts(kind: 'consumer' | 'share' | 'streams'): readonly ConfigDefinition[] {
  const about = `of ${kind} groups`;
  const check = atLeast(1);
  return [
    define(`group.${kind}.session.timeout.ms`, 'INT', '45000', `Session timeout ${about}.`, {
      check,
    }),
    define(`group.${kind}.min.session.timeout.ms`, 'INT', '45000', `Shortest session timeout ${about}.`, { check }),
    define(`group.${kind}.max.session.timeout.ms`, 'INT', '60000', `Longest session timeout ${about}.`, { check }),
    define(`group.${kind}.heartbeat.interval.ms`, 'INT', '5000', `Milliseconds between heartbeats ${about}.`, {
      check,
    }),
    define(`group.${kind}.min.heartbeat.interval.ms`, 'INT', '5000', `Shortest heartbeat interval ${about}.`, {
      check,
    }),
    define(`group.${kind}.max.heartbeat.interval.ms`, 'INT', '15000', `Longest heartbeat interval ${about}.`, {
      check,
    }),
    define(`group.${kind}.assignment.interval.ms`, 'INT', '1000', `Minimum time between two assignments ${about}.`, {
      check: atLeast(0),
      update: 'cluster-wide',
    }),
  ];
}
