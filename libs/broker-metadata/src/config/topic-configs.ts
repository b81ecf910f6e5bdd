import { atLeast, between, either, exactly, listFrom, unsupported, oneOf, throttledReplicas } from './checks.js';
import { define, definitions, type ConfigDefinition } from './definition.js';
import { JOB_STORE_CONFIG } from './job-queues.js';

const LONG_MAX = '9223372036854775807';
const COMPRESSION = oneOf('uncompressed', 'zstd', 'lz4', 'snappy', 'gzip', 'producer');

/** How records are stored. */
const LOG: readonly ConfigDefinition[] = [
  define('cleanup.policy', 'LIST', 'delete', 'What happens to old segments: delete, compact, both, or nothing.', {
    check: listFrom(['compact', 'delete'], 'may be empty'),
    synonyms: ['log.cleanup.policy'],
  }),
  define('retention.ms', 'LONG', '604800000', 'Age in milliseconds after which a segment is deleted; -1: never.', {
    check: atLeast(-1),
    synonyms: ['log.retention.ms', 'log.retention.minutes*60000', 'log.retention.hours*3600000'],
  }),
  define(
    'retention.bytes',
    'LONG',
    '-1',
    'Size of a partition above which its oldest segments are deleted; -1: no limit.',
    {
      synonyms: ['log.retention.bytes'],
    },
  ),
  define('segment.bytes', 'INT', '1073741824', 'Size at which a new segment is started.', {
    check: atLeast(1024 * 1024),
    synonyms: ['log.segment.bytes'],
  }),
  define(
    'segment.ms',
    'LONG',
    '604800000',
    'Age in milliseconds at which a new segment is started even if the current one is not full.',
    {
      check: atLeast(1),
      synonyms: ['log.roll.ms', 'log.roll.hours*3600000'],
    },
  ),
  define('segment.jitter.ms', 'LONG', '0', 'Maximum random jitter of segment.ms.', {
    check: atLeast(0),
    synonyms: ['log.roll.jitter.ms', 'log.roll.jitter.hours*3600000'],
  }),
  define('segment.index.bytes', 'INT', '10485760', 'Maximum size of a segment’s index.', {
    check: atLeast(4),
    synonyms: ['log.index.size.max.bytes'],
  }),
  define('index.interval.bytes', 'INT', '4096', 'Bytes of records between two entries of the offset index.', {
    check: atLeast(0),
    synonyms: ['log.index.interval.bytes'],
  }),
  define('max.message.bytes', 'INT', '1048588', 'Maximum size of a record batch, after compression.', {
    check: atLeast(0),
    synonyms: ['message.max.bytes'],
  }),
  define(
    'message.timestamp.type',
    'STRING',
    'CreateTime',
    'Whether a record’s timestamp is set by the producer or by the broker.',
    {
      check: oneOf('CreateTime', 'LogAppendTime'),
      synonyms: ['log.message.timestamp.type'],
    },
  ),
  define(
    'message.timestamp.before.max.ms',
    'LONG',
    LONG_MAX,
    'Milliseconds a record’s timestamp may be behind the broker’s clock.',
    {
      check: atLeast(0),
      synonyms: ['log.message.timestamp.before.max.ms'],
    },
  ),
  define(
    'message.timestamp.after.max.ms',
    'LONG',
    '3600000',
    'Milliseconds a record’s timestamp may be ahead of the broker’s clock.',
    {
      check: atLeast(0),
      synonyms: ['log.message.timestamp.after.max.ms'],
    },
  ),
  define(
    'compression.type',
    'STRING',
    'producer',
    'The codec of stored batches; producer keeps the producer’s codec.',
    {
      check: COMPRESSION,
      synonyms: ['compression.type'],
    },
  ),
  define('compression.gzip.level', 'INT', '-1', 'The level for gzip when the broker compresses.', {
    check: either(between(1, 9), exactly(-1)),
    synonyms: ['compression.gzip.level'],
  }),
  define('compression.lz4.level', 'INT', '9', 'The level for lz4 when the broker compresses.', {
    check: between(1, 17),
    synonyms: ['compression.lz4.level'],
  }),
  define('compression.zstd.level', 'INT', '3', 'The level for zstd when the broker compresses.', {
    check: between(-131072, 22),
    synonyms: ['compression.zstd.level'],
  }),
  define('min.insync.replicas', 'INT', '1', 'Minimum number of in-sync replicas for a write with acks=all.', {
    check: atLeast(1),
    synonyms: ['min.insync.replicas'],
  }),
  define(
    'file.delete.delay.ms',
    'LONG',
    '60000',
    'Delay between the deletion of a segment and the removal of its file.',
    {
      check: atLeast(0),
      synonyms: ['log.segment.delete.delay.ms'],
    },
  ),
  define('preallocate', 'BOOLEAN', 'false', 'Whether a segment’s file is created at its full size.', {
    synonyms: ['log.preallocate'],
  }),
];

/** When appends are synced. `trunkline.flush` exists only in Trunkline; the Kafka configs limit what can be lost. */
const FLUSH: readonly ConfigDefinition[] = [
  define(
    'trunkline.flush',
    'STRING',
    'group-commit',
    'When an append is acknowledged: after the fdatasync that covers it (group-commit), or from the page cache, which ' +
      'may lose up to flush.interval.ms of records (interval) or all unsynced records (os) when the power fails.',
    { check: oneOf('group-commit', 'interval', 'os'), synonyms: ['flush'] },
  ),
  define('flush.messages', 'LONG', LONG_MAX, 'Records after which a log is synced, whatever the flush mode.', {
    check: atLeast(1),
    synonyms: ['log.flush.interval.messages'],
  }),
  define('flush.ms', 'LONG', LONG_MAX, 'Milliseconds after which a log is synced, for the flush mode interval.', {
    check: atLeast(0),
    synonyms: ['log.flush.interval.ms', 'log.flush.scheduler.interval.ms'],
  }),
];

/** These apply if cleanup.policy includes `compact`. */
const COMPACTION: readonly ConfigDefinition[] = [
  define('delete.retention.ms', 'LONG', '86400000', 'Milliseconds a tombstone is kept in a compacted log.', {
    check: atLeast(0),
    synonyms: ['log.cleaner.delete.retention.ms'],
  }),
  define('min.compaction.lag.ms', 'LONG', '0', 'Milliseconds a record stays untouched by compaction.', {
    check: atLeast(0),
    synonyms: ['log.cleaner.min.compaction.lag.ms'],
  }),
  define('max.compaction.lag.ms', 'LONG', LONG_MAX, 'Milliseconds after which a record must have been compacted.', {
    check: atLeast(1),
    synonyms: ['log.cleaner.max.compaction.lag.ms'],
  }),
  define('min.cleanable.dirty.ratio', 'DOUBLE', '0.5', 'Share of uncompacted bytes above which a log is compacted.', {
    check: between(0, 1),
    synonyms: ['log.cleaner.min.cleanable.ratio'],
  }),
];

/** Replication and tiered storage. */
const REPLICATION: readonly ConfigDefinition[] = [
  define(
    'unclean.leader.election.enable',
    'BOOLEAN',
    'false',
    'Whether a replica that may lack committed records can be elected leader.',
    {
      synonyms: ['unclean.leader.election.enable'],
    },
  ),
  define('leader.replication.throttled.replicas', 'LIST', '', 'Replicas that are throttled on the leader side.', {
    check: throttledReplicas,
  }),
  define('follower.replication.throttled.replicas', 'LIST', '', 'Replicas that are throttled on the follower side.', {
    check: throttledReplicas,
  }),
  define('remote.storage.enable', 'BOOLEAN', 'false', 'Whether old segments move to remote storage.', {
    check: unsupported('this broker does not support tiered storage'),
  }),
  define('remote.log.copy.disable', 'BOOLEAN', 'false', 'Whether copying to remote storage is paused.'),
  define(
    'remote.log.delete.on.disable',
    'BOOLEAN',
    'false',
    'Whether disabling remote storage deletes the remote segments.',
  ),
  define('local.retention.ms', 'LONG', '-2', 'Age in milliseconds at which segments leave the local tier.', {
    check: atLeast(-2),
    synonyms: ['log.local.retention.ms'],
  }),
  define('local.retention.bytes', 'LONG', '-2', 'Bytes at which segments leave the local tier.', {
    check: atLeast(-2),
    synonyms: ['log.local.retention.bytes'],
  }),
];

const JOB_STORE: readonly ConfigDefinition[] = [
  define(
    JOB_STORE_CONFIG,
    'BOOLEAN',
    'false',
    'Whether the records are jobs whose state the broker keeps. It can be enabled only when the topic is created.',
  ),
];

/** Every supported topic config: the 33 of Kafka 4.3, `trunkline.flush` and `trunkline.job.store`. */
export const TOPIC_CONFIG_DEFINITIONS = definitions(LOG, FLUSH, COMPACTION, REPLICATION, JOB_STORE);
