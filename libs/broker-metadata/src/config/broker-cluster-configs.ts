import { atLeast, distinctList } from './checks.js';
import { define, type ConfigDefinition } from './definition.js';

/** The metadata quorum. */
const QUORUM: readonly ConfigDefinition[] = [
  define(
    'controller.quorum.voters',
    'LIST',
    '',
    'Voters of the metadata quorum, as id@host:port. Empty: a cluster of one.',
    {
      check: distinctList,
    },
  ),
  define('controller.quorum.bootstrap.servers', 'LIST', '', 'Addresses at which a non-voter discovers the quorum.', {
    check: distinctList,
  }),
  define('controller.listener.names', 'LIST', null, 'Listeners that controllers use. Default: the first listener.'),
  define('controller.quorum.election.timeout.ms', 'INT', '300', 'Milliseconds without a leader before an election.', {
    check: atLeast(1),
  }),
  define('controller.quorum.election.backoff.max.ms', 'INT', '1000', 'Maximum backoff between two elections.', {
    check: atLeast(1),
  }),
  define(
    'controller.quorum.fetch.timeout.ms',
    'INT',
    '2000',
    'Time without a response from the quorum leader before an election.',
    {
      check: atLeast(2),
    },
  ),
  define('controller.quorum.request.timeout.ms', 'INT', '1000', 'Timeout of a request to a voter.', {
    check: atLeast(2),
  }),
  define(
    'controller.quorum.auto.join.enable',
    'BOOLEAN',
    'true',
    'Whether a voter that returns with an empty disk rejoins the quorum automatically.',
  ),
  define('controller.quorum.retry.backoff.ms', 'INT', '20', 'Backoff before a failed request to a voter is retried.', {
    check: atLeast(1),
  }),
];

/** Broker registration, heartbeats and shutdown. */
const LIFECYCLE: readonly ConfigDefinition[] = [
  define(
    'cordoned.log.dirs',
    'LIST',
    '',
    'With *, the broker gets no new replicas. Only its dynamic config counts; a value at startup is ignored.',
    { update: 'cluster-wide' },
  ),
  define('broker.heartbeat.interval.ms', 'INT', '500', 'Milliseconds between two heartbeats to the controller.', {
    check: atLeast(1),
  }),
  define(
    'broker.session.timeout.ms',
    'INT',
    '3000',
    'Milliseconds without a heartbeat after which a broker is fenced.',
    {
      check: atLeast(1),
    },
  ),
  define(
    'initial.broker.registration.timeout.ms',
    'INT',
    '120000',
    'Time a starting broker may take to register and be unfenced.',
    { check: atLeast(1) },
  ),
  define(
    'trunkline.clock.skew.max.ms',
    'LONG',
    '60000',
    'Milliseconds that a broker’s clock may differ from the active controller’s when it starts.',
    { check: atLeast(1) },
  ),
  define(
    'controlled.shutdown.enable',
    'BOOLEAN',
    'true',
    'Whether leadership moves to other brokers before this one stops.',
  ),
  define('controlled.shutdown.max.retries', 'INT', '3', 'How many backoff periods a controlled shutdown may take.', {
    check: atLeast(1),
  }),
  define(
    'controlled.shutdown.retry.backoff.ms',
    'LONG',
    '5000',
    'Length of one backoff period of a controlled shutdown.',
    {
      check: atLeast(1),
    },
  ),
  define(
    'leader.imbalance.check.interval.seconds',
    'LONG',
    '300',
    'Interval between checks for partitions not led by their preferred replica.',
    {
      check: atLeast(1),
    },
  ),
];

export const BROKER_CLUSTER_CONFIGS: readonly ConfigDefinition[] = [...QUORUM, ...LIFECYCLE];
