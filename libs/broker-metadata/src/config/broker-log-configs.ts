import { atLeast, between, either, exactly, nonEmptyList, listFrom, oneOf } from './checks.js';
import { define, type ConfigDefinition } from './definition.js';

const LONG_MAX = '9223372036854775807';
const CLUSTER = 'cluster-wide';

/** Topic defaults. They apply to every topic that does not override them. */
const TOPIC_DEFAULTS: readonly ConfigDefinition[] = [
  define('log.cleanup.policy', 'LIST', 'delete', 'Default of cleanup.policy.', {
    check: listFrom(['compact', 'delete'], 'may be empty'),
    update: CLUSTER,
  }),
  define('log.retention.ms', 'LONG', null, 'Default of retention.ms; unset: log.retention.minutes, then hours.', {
    update: CLUSTER,
  }),
  define('log.retention.minutes', 'INT', null, 'Retention time if log.retention.ms is unset.'),
  define(
    'log.retention.hours',
    'INT',
    '168',
    'Retention time if log.retention.ms and log.retention.minutes are unset.',
  ),
  define('log.retention.bytes', 'LONG', '-1', 'Default of retention.bytes.', { update: CLUSTER }),
  define('log.segment.bytes', 'INT', '1073741824', 'Default of segment.bytes.', {
    check: atLeast(1024 * 1024),
    update: CLUSTER,
  }),
  define('log.roll.ms', 'LONG', null, 'Default of segment.ms; unset: log.roll.hours.', { update: CLUSTER }),
  define('log.roll.hours', 'INT', '168', 'Maximum age of the active segment if log.roll.ms is unset.', {
    check: atLeast(1),
  }),
  define('log.roll.jitter.ms', 'LONG', null, 'Default of segment.jitter.ms; unset: log.roll.jitter.hours.', {
    update: CLUSTER,
  }),
  define('log.roll.jitter.hours', 'INT', '0', 'Maximum roll jitter if log.roll.jitter.ms is unset.', {
    check: atLeast(0),
  }),
  define('log.index.size.max.bytes', 'INT', '10485760', 'Default of segment.index.bytes.', {
    check: atLeast(4),
    update: CLUSTER,
  }),
  define('log.index.interval.bytes', 'INT', '4096', 'Default of index.interval.bytes.', {
    check: atLeast(0),
    update: CLUSTER,
  }),
  define('message.max.bytes', 'INT', '1048588', 'Default of max.message.bytes.', {
    check: atLeast(0),
    update: CLUSTER,
  }),
  define('log.message.timestamp.type', 'STRING', 'CreateTime', 'Default of message.timestamp.type.', {
    check: oneOf('CreateTime', 'LogAppendTime'),
    update: CLUSTER,
  }),
  define('log.message.timestamp.before.max.ms', 'LONG', LONG_MAX, 'Default of message.timestamp.before.max.ms.', {
    check: atLeast(0),
    update: CLUSTER,
  }),
  define('log.message.timestamp.after.max.ms', 'LONG', '3600000', 'Default of message.timestamp.after.max.ms.', {
    check: atLeast(0),
    update: CLUSTER,
  }),
  define('compression.type', 'STRING', 'producer', 'Default of the topics’ compression.type.', {
    check: oneOf('uncompressed', 'zstd', 'lz4', 'snappy', 'gzip', 'producer'),
    update: CLUSTER,
  }),
  define('compression.gzip.level', 'INT', '-1', 'Default of the topics’ compression.gzip.level.', {
    check: either(between(1, 9), exactly(-1)),
    update: CLUSTER,
  }),
  define('compression.lz4.level', 'INT', '9', 'Default of the topics’ compression.lz4.level.', {
    check: between(1, 17),
    update: CLUSTER,
  }),
  define('compression.zstd.level', 'INT', '3', 'Default of the topics’ compression.zstd.level.', {
    check: between(-131072, 22),
    update: CLUSTER,
  }),
  define(
    'min.insync.replicas',
    'INT',
    '1',
    'Default of the topics’ min.insync.replicas. A new cluster with three or more voters defaults to 2, unless default.replication.factor is below 3.',
    {
      check: atLeast(1),
      update: CLUSTER,
    },
  ),
  define(
    'unclean.leader.election.enable',
    'BOOLEAN',
    'false',
    'Default of the topics’ unclean.leader.election.enable.',
    {
      update: CLUSTER,
    },
  ),
  define('log.segment.delete.delay.ms', 'LONG', '60000', 'Default of file.delete.delay.ms.', {
    check: atLeast(0),
    update: CLUSTER,
  }),
  define('log.preallocate', 'BOOLEAN', 'false', 'Default of preallocate.', { update: CLUSTER }),
  define('log.flush.interval.messages', 'LONG', LONG_MAX, 'Default of flush.messages.', {
    check: atLeast(1),
    update: CLUSTER,
  }),
  define('log.flush.interval.ms', 'LONG', null, 'Default of flush.ms.', { update: CLUSTER }),
  define('log.local.retention.ms', 'LONG', '-2', 'Default of local.retention.ms.', {
    check: atLeast(-2),
    update: CLUSTER,
  }),
  define('log.local.retention.bytes', 'LONG', '-2', 'Default of local.retention.bytes.', {
    check: atLeast(-2),
    update: CLUSTER,
  }),
];

/** When an append is acknowledged. These configs exist only in Trunkline. */
const FLUSH: readonly ConfigDefinition[] = [
  define(
    'flush',
    'STRING',
    'group-commit',
    'Default of the topics’ trunkline.flush. group-commit loses nothing that was acknowledged; interval may lose up to ' +
      'flush.interval.ms, os may lose seconds, when the power fails.',
    { check: oneOf('group-commit', 'interval', 'os'), update: CLUSTER },
  ),
  define('flush.interval.ms', 'LONG', '1000', 'Milliseconds between two syncs of a log in flush mode interval.', {
    check: between(1, 3_600_000),
    update: CLUSTER,
  }),
];

/** The log cleaner's configs. */
const CLEANER: readonly ConfigDefinition[] = [
  define('log.cleaner.enable', 'BOOLEAN', 'true', 'Whether topics with cleanup.policy=compact are compacted.'),
  define('log.cleaner.threads', 'INT', '1', 'Maximum number of concurrent compactions.', {
    check: atLeast(0),
    update: CLUSTER,
  }),
  define('log.cleaner.backoff.ms', 'LONG', '15000', 'Delay before an idle cleaner checks for work again.', {
    check: atLeast(0),
    update: CLUSTER,
  }),
  define(
    'log.cleaner.dedupe.buffer.size',
    'LONG',
    '134217728',
    'Memory limit of the cleaner’s key maps; more keys take several passes.',
    {
      update: CLUSTER,
    },
  ),
  define('log.cleaner.io.buffer.size', 'INT', '524288', 'Size of the cleaner’s I/O buffers.', {
    check: atLeast(0),
    update: CLUSTER,
  }),
  define(
    'log.cleaner.io.max.bytes.per.second',
    'DOUBLE',
    '1.7976931348623157E308',
    'Maximum I/O rate of the cleaner, in bytes per second.',
    {
      update: CLUSTER,
    },
  ),
  define('log.cleaner.min.cleanable.ratio', 'DOUBLE', '0.5', 'Default of min.cleanable.dirty.ratio.', {
    check: between(0, 1),
    update: CLUSTER,
  }),
  define('log.cleaner.delete.retention.ms', 'LONG', '86400000', 'Default of delete.retention.ms.', {
    check: atLeast(0),
    update: CLUSTER,
  }),
  define('log.cleaner.min.compaction.lag.ms', 'LONG', '0', 'Default of min.compaction.lag.ms.', {
    check: atLeast(0),
    update: CLUSTER,
  }),
  define('log.cleaner.max.compaction.lag.ms', 'LONG', LONG_MAX, 'Default of max.compaction.lag.ms.', {
    check: atLeast(1),
    update: CLUSTER,
  }),
];

/** Directories, checkpoints and periodic checks. */
const FILES: readonly ConfigDefinition[] = [
  define('log.dirs', 'LIST', './.trunkline', 'Directories that hold the partitions of this broker, one per disk.', {
    check: nonEmptyList,
  }),
  define('metadata.log.dir', 'STRING', null, 'The directory of the metadata log; unset: the first of log.dirs.'),
  define(
    'trunkline.disk.reserve.bytes',
    'LONG',
    '67108864',
    'Free space below which produce requests are rejected; followers replicate down to half of it. 0: no reserve.',
    { check: atLeast(0) },
  ),
  define(
    'trunkline.stray.retention.ms',
    'LONG',
    '604800000',
    'How long partitions unknown to the metadata are kept, such as those of topics deleted while the broker was down. -1: indefinitely.',
    { check: atLeast(-1) },
  ),
  define(
    'trunkline.log.lazy.open.threshold',
    'INT',
    '100',
    'A broker with one data directory and more unreplicated partitions than this opens their logs after it has started: on first use, and in the background.',
    { check: atLeast(0) },
  ),
  define('log.retention.check.interval.ms', 'LONG', '300000', 'Interval between retention checks.', {
    check: atLeast(1),
  }),
  define('log.flush.scheduler.interval.ms', 'LONG', LONG_MAX, 'Default of flush.ms if log.flush.interval.ms is unset.'),
  define('log.flush.offset.checkpoint.interval.ms', 'INT', '60000', 'Milliseconds between two recovery checkpoints.', {
    check: atLeast(0),
  }),
  define(
    'log.flush.start.offset.checkpoint.interval.ms',
    'INT',
    '60000',
    'Milliseconds between two checkpoints of the log start offsets.',
    {
      check: atLeast(0),
    },
  ),
  define(
    'metadata.log.max.record.bytes.between.snapshots',
    'LONG',
    '20971520',
    'Bytes of metadata records after which a snapshot is written.',
    {
      check: atLeast(1),
    },
  ),
  define(
    'num.recovery.threads.per.data.dir',
    'INT',
    '2',
    'Number of logs that are recovered concurrently at start-up.',
    {
      check: atLeast(1),
      update: CLUSTER,
    },
  ),
  define('producer.id.expiration.ms', 'INT', '86400000', 'Time after which the state of an idle producer expires.', {
    check: atLeast(1),
    update: CLUSTER,
  }),
];

export const BROKER_LOG_CONFIGS: readonly ConfigDefinition[] = [...TOPIC_DEFAULTS, ...FLUSH, ...CLEANER, ...FILES];
