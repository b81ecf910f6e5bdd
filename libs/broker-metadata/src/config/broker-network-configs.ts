import { atLeast, between, nonEmptyList, listFrom, oneOf } from './checks.js';
import { define, type ConfigDefinition } from './definition.js';

const INT_MAX = '2147483647';

/** The identity of this broker. */
const IDENTITY: readonly ConfigDefinition[] = [
  define('node.id', 'INT', '1', 'The id of this node; it stays the same for the life of its data.', {
    check: atLeast(0),
  }),
  define('broker.id', 'INT', '-1', 'The id of this broker: the same as node.id.'),
  define('broker.rack', 'STRING', null, 'The rack or zone of this broker, reported in Metadata responses.'),
  define('process.roles', 'LIST', 'broker,controller', 'The roles of this node.', {
    check: listFrom(['broker', 'controller'], 'not empty'),
  }),
];

/** Listeners. */
const LISTENERS: readonly ConfigDefinition[] = [
  define('listeners', 'LIST', 'PLAINTEXT://127.0.0.1:9092', 'The addresses this broker listens on, NAME://host:port.', {
    check: nonEmptyList,
  }),
  define(
    'advertised.listeners',
    'LIST',
    null,
    'Addresses advertised to clients, one per listener. Default: listeners.',
    {
      check: nonEmptyList,
    },
  ),
  define(
    'listener.security.protocol.map',
    'STRING',
    'SASL_SSL:SASL_SSL,PLAINTEXT:PLAINTEXT,SSL:SSL,SASL_PLAINTEXT:SASL_PLAINTEXT',
    'The security protocol of each listener name.',
  ),
  define('inter.broker.listener.name', 'STRING', null, 'The listener that brokers use to connect to each other.'),
  define(
    'security.inter.broker.protocol',
    'STRING',
    'PLAINTEXT',
    'The security protocol that brokers use to connect to each other.',
    {
      check: oneOf('PLAINTEXT', 'SSL', 'SASL_PLAINTEXT', 'SASL_SSL'),
    },
  ),
  define('socket.listen.backlog.size', 'INT', '50', 'Connections that may wait to be accepted.', { check: atLeast(1) }),
];

/** Limits on what clients may consume. */
const LIMITS: readonly ConfigDefinition[] = [
  define(
    'socket.request.max.bytes',
    'INT',
    '104857600',
    'Maximum size of a request; a larger one closes the connection.',
    {
      check: atLeast(1),
    },
  ),
  define(
    'queued.max.request.bytes',
    'LONG',
    '268435456',
    'Bytes of requests in memory before reading pauses; -1: no limit. The default is lower with under 1 GB of memory.',
    {
      check: atLeast(-1),
    },
  ),
  define(
    'trunkline.queued.max.response.bytes',
    'LONG',
    '268435456',
    'Bytes of unsent responses above which fetch responses are truncated; -1: no limit. The default is lower with under 1 GB of memory.',
    {
      check: atLeast(-1),
    },
  ),
  define(
    'trunkline.request.max.heap.bytes',
    'LONG',
    '-1',
    'Estimated heap that one decoded request may take; a larger one closes the connection. -1: derived from max.partitions.',
    { check: atLeast(-1) },
  ),
  define(
    'trunkline.push.enable',
    'BOOLEAN',
    'true',
    "Whether Trunkline's client may subscribe to partitions instead of fetching them, and have its calls routed. If false, it uses the plain Kafka protocol.",
  ),
  define(
    'trunkline.relay.max.connections',
    'INT',
    '1000',
    "Connections that this broker relays for Trunkline's clients that cannot reach another broker. 0: it neither relays nor accepts any.",
    { check: atLeast(0) },
  ),
  define(
    'trunkline.producer.state.max.entries',
    'LONG',
    '-1',
    'Producer and partition pairs remembered for idempotence, across all partitions. -1: derived from the heap size.',
    { check: atLeast(-1) },
  ),
  define(
    'trunkline.group.state.max.bytes',
    'LONG',
    '-1',
    'Estimated heap for committed offsets, and the same again for group members. -1: derived from the heap size.',
    { check: atLeast(-1) },
  ),
  define(
    'trunkline.job.store.max.bytes',
    'LONG',
    '-1',
    'Memory for the jobs of all queues that the broker leads, above which new jobs are rejected. -1: derived from the heap size.',
    { check: atLeast(-1) },
  ),
  define(
    'trunkline.transaction.state.max.bytes',
    'LONG',
    '-1',
    'Estimated heap for transactional ids, and the same again for their partitions. -1: derived from the heap size.',
    { check: atLeast(-1) },
  ),
  define('queued.max.requests', 'INT', '500', 'Requests in progress before reading pauses.', { check: atLeast(1) }),
  define(
    'max.connections',
    'INT',
    '10000',
    'Maximum number of open connections; further ones are closed immediately.',
    {
      check: atLeast(0),
    },
  ),
  define('max.connections.per.ip', 'INT', INT_MAX, 'Maximum number of open connections from one address.', {
    check: atLeast(0),
  }),
  define(
    'max.connections.per.ip.overrides',
    'STRING',
    '',
    'Per-address overrides of max.connections.per.ip: host:limit,host:limit.',
  ),
  define('max.connection.creation.rate', 'INT', INT_MAX, 'Maximum number of connections accepted per second.', {
    check: atLeast(0),
  }),
  define('connections.max.idle.ms', 'LONG', '600000', 'Milliseconds after which an idle connection is closed.'),
  define(
    'connection.failed.authentication.delay.ms',
    'INT',
    '100',
    'Delay before the response to a failed authentication.',
    {
      check: atLeast(0),
    },
  ),
  define('request.timeout.ms', 'INT', '30000', 'Timeout of the broker’s internal requests.', { check: atLeast(1) }),
  define(
    'fetch.max.bytes',
    'INT',
    '57671680',
    'Maximum size of a fetch response. The default is lower with under 1 GB of memory.',
    { check: atLeast(1024) },
  ),
  define('max.incremental.fetch.session.cache.slots', 'INT', '1000', 'Maximum number of cached fetch sessions.', {
    check: atLeast(0),
  }),
  define(
    'max.request.partition.size.limit',
    'INT',
    '2000',
    'Maximum number of partitions in a DescribeTopicPartitions response.',
    {
      check: atLeast(1),
    },
  ),
];

/** Topic creation and its limits. */
const TOPICS: readonly ConfigDefinition[] = [
  define(
    'num.partitions',
    'INT',
    '1',
    'Partitions of a topic that is auto-created or created with a partition count of -1.',
    {
      check: atLeast(1),
    },
  ),
  define(
    'default.replication.factor',
    'INT',
    '1',
    'Replicas of a topic that is auto-created or created with a replication factor of -1. In a cluster the default is 3, or the number of brokers if that is smaller.',
    {
      check: atLeast(1),
    },
  ),
  define('auto.create.topics.enable', 'BOOLEAN', 'true', 'Whether a metadata request for an unknown topic creates it.'),
  define(
    'auto.create.topics.per.second',
    'INT',
    '100',
    'Topics that may be auto-created per second, with bursts of up to eleven times as many. Trunkline only.',
    {
      check: atLeast(1),
    },
  ),
  define('max.partitions', 'INT', '20000', 'Maximum number of partitions across all topics. Trunkline only.', {
    check: between(1, 1_000_000),
  }),
  define('delete.topic.enable', 'BOOLEAN', 'true', 'Whether topics may be deleted.'),
  define('auto.leader.rebalance.enable', 'BOOLEAN', 'true', 'Whether leadership returns to the preferred replica.'),
];

export const BROKER_NETWORK_CONFIGS: readonly ConfigDefinition[] = [...IDENTITY, ...LISTENERS, ...LIMITS, ...TOPICS];
