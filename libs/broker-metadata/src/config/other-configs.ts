import { atLeast, oneOf, distinctList } from './checks.js';
import { define, definitions, type ConfigDefinition } from './definition.js';
import { durationMsOf } from './duration.js';

/** The configs of the GROUP resource (KIP-848, KIP-932, KIP-1071). They can be set before the group exists. */
export const GROUP_CONFIG_DEFINITIONS = definitions([
  ...timeouts('consumer'),
  ...timeouts('share'),
  define('share.auto.offset.reset', 'STRING', 'latest', 'The offset at which a new share group starts.', {
    check: (value) =>
      value === 'latest' ||
      value === 'earliest' ||
      durationMsOf(/^by_duration:(.*)$/.exec(String(value))?.[1] ?? '') !== undefined
        ? undefined
        : 'must be latest, earliest or by_duration:PnDTnHnMn.nS',
  }),
  define('share.isolation.level', 'STRING', 'read_uncommitted', 'Whether a share group waits for transactions.', {
    check: oneOf('read_committed', 'read_uncommitted'),
  }),
  define('share.delivery.count.limit', 'INT', '5', 'Maximum number of deliveries of a record.', {
    check: atLeast(2),
    synonyms: ['group.share.delivery.count.limit'],
  }),
  define('share.record.lock.duration.ms', 'INT', '30000', 'Milliseconds a member holds a record.', {
    check: atLeast(1000),
    synonyms: ['group.share.record.lock.duration.ms'],
  }),
  define('share.partition.max.record.locks', 'INT', '2000', 'Maximum number of locked records per partition.', {
    check: atLeast(100),
    synonyms: ['group.share.partition.max.record.locks'],
  }),
  define('share.renew.acknowledge.enable', 'BOOLEAN', 'true', 'Whether a member may renew its lock on a record.'),
  ...timeouts('streams'),
  define('streams.num.standby.replicas', 'INT', '0', 'Standby tasks.', {
    check: atLeast(0),
    synonyms: ['group.streams.num.standby.replicas'],
  }),
  define('streams.initial.rebalance.delay.ms', 'INT', '3000', 'Milliseconds an empty group waits for members.', {
    check: atLeast(0),
    synonyms: ['group.streams.initial.rebalance.delay.ms'],
  }),
]);

const MATCH = /^client_(instance_id|id|software_name|software_version|source_address|source_port)=([^=]+)$/;

/** The pattern is only parsed. The broker never runs it. */
function isMatchPair(pair: string): boolean {
  const pattern = MATCH.exec(pair)?.[2];
  if (pattern === undefined) return false;
  try {
    // JavaScript lacks Java's leading flags, such as `(?i)`.
    return new RegExp(pattern.replace(/^\(\?[a-zA-Z]+\)/, '')) instanceof RegExp;
  } catch {
    return false;
  }
}

/**
 * The configs of the CLIENT_METRICS resource (KIP-714). They are stored and reported; the broker collects no metrics.
 */
export const CLIENT_METRICS_CONFIG_DEFINITIONS = definitions([
  define('interval.ms', 'INT', '300000', 'Milliseconds between two pushes of a client.', {
    check: (value) =>
      Number(value) === 0 || (Number(value) >= 100 && Number(value) <= 3_600_000)
        ? undefined
        : 'must be 0, or between 100 and 3600000',
  }),
  define('match', 'LIST', '', 'The clients to match, as label=pattern pairs.', {
    check: (value) =>
      Array.isArray(value) && value.every(isMatchPair) ? undefined : 'must contain pairs like client_id=a.*',
  }),
  define('metrics', 'LIST', '', 'Prefixes of the metrics to collect; * selects all.', { check: distinctList }),
]);

function timeouts(kind: 'consumer' | 'share' | 'streams'): readonly ConfigDefinition[] {
  const row = (name: string, defaultValue: string, min: number, documentation: string) =>
    define(`${kind}.${name}`, 'INT', defaultValue, documentation, {
      check: atLeast(min),
      synonyms: [`group.${kind}.${name}`],
    });
  return [
    row('session.timeout.ms', '45000', 1, 'Milliseconds without a heartbeat after which a member is removed.'),
    row('heartbeat.interval.ms', '5000', 1, 'Milliseconds between two heartbeats of a member.'),
    row('assignment.interval.ms', '1000', 0, 'Minimum time in milliseconds between two assignments.'),
  ];
}
