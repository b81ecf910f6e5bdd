import { atLeast } from './checks.js';
import { define, type ConfigDefinition } from './definition.js';

const LONG_MAX = '9223372036854775807';
const CLUSTER = 'cluster-wide';

/** How followers fetch, and when they count as in sync. */
const FOLLOWERS: readonly ConfigDefinition[] = [
  define(
    'replica.lag.time.max.ms',
    'LONG',
    '30000',
    'Milliseconds a follower may lag behind its leader before it leaves the ISR.',
    { check: atLeast(1) },
  ),
  define(
    'replica.fetch.max.bytes',
    'INT',
    '4194304',
    'Maximum bytes per partition in a follower fetch; a quarter of it while catching up.',
    {
      check: atLeast(0),
    },
  ),
  define('replica.fetch.response.max.bytes', 'INT', '10485760', 'Maximum size of a response to a follower fetch.', {
    check: atLeast(0),
  }),
  define('replica.fetch.min.bytes', 'INT', '1', 'Minimum bytes that a follower fetch waits for.', {
    check: atLeast(0),
  }),
  define('replica.fetch.wait.max.ms', 'INT', '500', 'Maximum time that a follower fetch waits at the leader.', {
    check: atLeast(0),
  }),
  define('replica.fetch.backoff.ms', 'INT', '1000', 'Maximum backoff of a follower after a failed fetch.', {
    check: atLeast(0),
  }),
  define('replica.socket.timeout.ms', 'INT', '30000', 'Timeout of a follower’s requests.', {
    check: atLeast(1),
  }),
  define('num.replica.fetchers', 'INT', '1', 'Concurrent fetches that a follower keeps open to each leader.', {
    check: atLeast(1),
    update: CLUSTER,
  }),
  define(
    'replica.high.watermark.checkpoint.interval.ms',
    'LONG',
    '5000',
    'Milliseconds between two checkpoints of the high watermarks.',
    { check: atLeast(1) },
  ),
];

/** Bandwidth limits for reassignments. Topic configs select the replicas that they apply to. */
const THROTTLES: readonly ConfigDefinition[] = [
  define('leader.replication.throttled.rate', 'LONG', LONG_MAX, 'Bytes per second sent to throttled replicas.', {
    check: atLeast(0),
    update: CLUSTER,
  }),
  define('follower.replication.throttled.rate', 'LONG', LONG_MAX, 'Bytes per second fetched by throttled replicas.', {
    check: atLeast(0),
    update: CLUSTER,
  }),
  define(
    'replica.alter.log.dirs.io.max.bytes.per.second',
    'LONG',
    LONG_MAX,
    'Bytes per second copied between the directories of one broker.',
    { check: atLeast(0), update: CLUSTER },
  ),
  define(
    'replication.quota.window.num',
    'INT',
    '11',
    'Windows over which the rate of throttled replicas is measured.',
    {
      check: atLeast(1),
    },
  ),
  define(
    'replication.quota.window.size.seconds',
    'INT',
    '1',
    'Length of one window for measuring the rate of throttled replicas.',
    { check: atLeast(1) },
  ),
];

/** Automatic leader elections. */
const ELECTIONS: readonly ConfigDefinition[] = [
  define(
    'unclean.leader.election.interval.ms',
    'LONG',
    '300000',
    'Interval between checks for leaderless partitions that allow an unclean election; at most 1 s is used.',
    { check: atLeast(1) },
  ),
];

export const BROKER_REPLICATION_CONFIGS: readonly ConfigDefinition[] = [...FOLLOWERS, ...THROTTLES, ...ELECTIONS];
