import { type NodeId, invariant, nodeId } from '@trunkline/kernel';
import {
  BROKER_CONFIG_DEFINITIONS,
  type ConfigDefinition,
  type ConfigValue,
  type StaticBrokerConfig,
  brokerFault,
  parseConfig,
} from '@trunkline/broker-metadata';
import { type ClusterConfig, ClusterConfigError, parseCluster } from './cluster.js';
import { ConfigFault, type ConfigProblem } from './config-fault.js';
import { KAFKA_ONLY_SETTINGS } from './kafka-only-settings.js';
import {
  type ListenerConfig,
  ListenerConfigError,
  type ParsedListeners,
  type SecurityProtocol,
  parseListeners,
} from './listeners.js';
import { type SettingsSource, mergeSettings } from './merge-settings.js';
import { ALIASES } from './setting-effects.js';
import { settingWarnings } from './setting-warnings.js';
import { REQUEST_HEAP_BYTES_MAX, SERVER_LIMITS, type ServerLimits } from './server-limits.js';

export { ConfigFault, type ConfigProblem } from './config-fault.js';
export { type SettingsSource, originOf } from './merge-settings.js';

/**
 * The parsed and validated configuration of a broker.
 *
 * Only values that components need at startup have their own field. Settings that can be changed at run time for a
 * topic, group or broker are in `statics` as strings, and the metadata determines their effective value.
 */
export interface BrokerConfig {
  /** node.id */
  readonly nodeId: NodeId;
  /** metadata.log.dir, or the first of log.dirs. Holds the metadata log and the node's identity. */
  readonly dataDir: string;
  /** log.dirs: the directories that hold partitions. */
  readonly logDirs: readonly string[];
  /** listeners, advertised.listeners, listener.security.protocol.map */
  readonly listeners: readonly ListenerConfig[];
  /** By listener name, including the controller listeners of other nodes. Default: PLAINTEXT. */
  readonly securityProtocols?: ReadonlyMap<string, SecurityProtocol>;
  /** process.roles, controller.quorum.voters and the listeners for traffic between nodes. */
  readonly cluster: ClusterConfig;
  /** broker.rack, or null if unset. */
  readonly rack: string | null;
  /** Limits on connections and requests. */
  readonly limits: ServerLimits;
  /** The raw value of every setting that was set, by Kafka name. */
  readonly statics: StaticBrokerConfig;
  /** Logged at start-up: one line lists the settings that were set and have no effect. */
  readonly warnings?: readonly string[];
  /** An integer setting by its Kafka name, or its default. Returns -1 if it has neither. */
  integer(name: string): number;
  /** A boolean by its Kafka name. */
  flag(name: string): boolean;
  /** A string setting by its Kafka name, or its default. Returns null if it has neither. */
  text(name: string): string | null;
}

/** The names of all accepted settings, including aliases and Kafka settings that are ignored. */
export function settingNames(): readonly string[] {
  return [...BROKER_CONFIG_DEFINITIONS.keys(), ...ALIASES.keys(), ...KAFKA_ONLY_SETTINGS];
}

const LISTENER_SETTINGS = [
  'listeners',
  'advertised.listeners',
  'listener.security.protocol.map',
  'controller.listener.names',
];
const QUORUM_SERVERS = 'controller.quorum.bootstrap.servers';
const CLUSTER_SETTINGS = ['node.id', 'process.roles', 'controller.quorum.voters', 'inter.broker.listener.name'];

const UNLIMITED = 2 ** 31 - 1;
const HEAP_BYTES_PER_NAMED_PARTITION = 1_600;

/**
 * Merges and validates settings. A later source overrides an earlier one.
 *
 * `hostname` is advertised for listeners that bind to every interface.
 *
 * @throws {ConfigFault} listing every unknown name, invalid value, unsupported security setting and conflict.
 */
export function brokerConfig(sources: readonly SettingsSource[], hostname = 'localhost'): BrokerConfig {
  const { merged, ignored, problems: invalid } = mergeSettings(sources);
  const read = (name: string): ConfigValue | null => valueOf(name, merged.get(name)?.value);
  const integer = (name: string): number => Number(read(name) ?? -1);
  const where = (name: string): string => merged.get(name)?.origin ?? 'the default';
  const logDirs = listOf(read('log.dirs'));
  const id = nodeId(integer('node.id'));

  const problems: ConfigProblem[] = [...invalid];
  const isInvalid = (name: string): boolean => invalid.some(({ key }) => (ALIASES.get(key) ?? key) === name);
  // An invalid value is replaced by its default, so a check that depends on it would report a conflict that is not there.
  const check = <T>(inputs: readonly string[], parse: () => T): T | undefined => {
    if (inputs.some(isInvalid)) return undefined;
    try {
      return parse();
    } catch (error) {
      if (error instanceof ConfigFault) problems.push(...error.problems);
      else if (error instanceof ListenerConfigError || error instanceof ClusterConfigError) {
        const { key, value, message } = error;
        problems.push({ key, message: `${where(key)}: ${key}=${value} ${message}` });
      } else throw error;
      return undefined;
    }
  };
  const conflict = brokerFault((name) => BigInt(integer(name)));
  if (conflict !== undefined && !invalid.some(({ key }) => conflict.includes(`${key} (`))) {
    problems.push({ key: conflict.split(' ', 1)[0] ?? '', message: conflict });
  }
  const hasProtocolMap = merged.has('listener.security.protocol.map');
  const parsed = check(LISTENER_SETTINGS, () => readListeners(read, hasProtocolMap, hostname));
  const hasProtocol = merged.has('security.inter.broker.protocol');
  const cluster = parsed && check(CLUSTER_SETTINGS, () => readCluster(id, read, parsed, hasProtocol));
  // Nodes that Kafka would join into one cluster would each accept writes on their own.
  if (cluster?.isAlone === true && listOf(read(QUORUM_SERVERS)).length > 1) {
    const advice = 'list the nodes in controller.quorum.voters, or remove the setting to run a single node';
    const message = `${where(QUORUM_SERVERS)}: ${QUORUM_SERVERS} does not form a cluster; ${advice}`;
    problems.push({ key: QUORUM_SERVERS, message });
  }
  const limits = check([], () => readLimits(integer, String(read('max.connections.per.ip.overrides') ?? ''), where));
  if (problems.length > 0 || parsed === undefined || cluster === undefined || limits === undefined) {
    throw ConfigFault.of(problems);
  }

  return Object.freeze({
    nodeId: id,
    dataDir: textOf(read('metadata.log.dir')) ?? String(logDirs[0]),
    logDirs,
    ...parsed,
    cluster,
    rack: textOf(read('broker.rack')),
    limits,
    warnings: settingWarnings(ignored, cluster),
    statics: {
      nodeId: id,
      ...(!cluster.isAlone && { voterIds: cluster.voters.map((voter) => voter.nodeId) }),
      values: new Map([
        ...(merged.has('listeners') ? derivedAdvertisedListeners(parsed.listeners) : []),
        ...[...merged].map(([name, { value }]) => [name, value] as const),
      ]),
    },
    integer,
    flag: (name: string) => read(name) === true,
    text: (name: string) => textOf(read(name)),
  });
}

/** Derives `advertised.listeners` from configured `listeners`, so that DescribeConfigs shows the broker's address. */
function derivedAdvertisedListeners(listeners: readonly ListenerConfig[]): readonly (readonly [string, string])[] {
  if (listeners.some(({ advertised }) => advertised.port === 0)) return []; // The port is known only after binding.
  const response = listeners.map(({ name, advertised: { host, port } }) => {
    return `${name}://${host.includes(':') ? `[${host}]` : host}:${port}`;
  });
  return [['advertised.listeners', response.join(',')]];
}

function textOf(value: ConfigValue | null): string | null {
  return value === null ? null : Array.isArray(value) ? value.join(',') : String(value);
}

function definitionOf(name: string): ConfigDefinition {
  const definition = BROKER_CONFIG_DEFINITIONS.get(name);
  invariant(definition !== undefined, `${name} is in the table of broker configs`);
  return definition;
}

function valueOf(name: string, text: string | undefined): ConfigValue | null {
  const definition = definitionOf(name);
  const effective = text ?? definition.defaultValue;
  if (effective === null) return null;
  const parsed = parseConfig(definition, effective);
  invariant('value' in parsed, `the value of ${name} was checked`);
  return parsed.value;
}

function readCluster(
  id: NodeId,
  read: (name: string) => ConfigValue | null,
  { listeners, securityProtocols }: ParsedListeners,
  hasProtocol: boolean,
): ClusterConfig {
  const key = 'security.inter.broker.protocol';
  const protocol = hasProtocol ? textOf(read(key)) : null;
  const byProtocol = listeners.find(({ name }) => name === protocol)?.name ?? null;
  const cluster = parseCluster({
    nodeId: id,
    roles: listOf(read('process.roles')),
    voters: listOf(read('controller.quorum.voters')),
    interBrokerListener: textOf(read('inter.broker.listener.name')) ?? byProtocol,
    controllerListeners: listOf(read('controller.listener.names')),
    listeners,
  });
  const actual = securityProtocols.get(cluster.interBrokerListener);
  if (protocol === null || protocol === actual) return cluster;
  const why = `conflicts with the inter-broker listener ${cluster.interBrokerListener}, which is ${actual}`;
  throw new ClusterConfigError(key, protocol, `${why}; set only inter.broker.listener.name`);
}

function listOf(value: ConfigValue | null): readonly string[] {
  return Array.isArray(value) ? value.map(String) : [];
}

function readListeners(
  read: (name: string) => ConfigValue | null,
  hasProtocolMap: boolean,
  hostname: string,
): ParsedListeners {
  const controllers = listOf(read('controller.listener.names'));
  // As in Kafka, controller listeners are PLAINTEXT if no map is set. The default map follows, so `SSL` stays SSL.
  const implied = hasProtocolMap ? [] : controllers.map((name) => `${name}:PLAINTEXT`);
  return parseListeners({
    listeners: listOf(read('listeners')),
    advertised: listOf(read('advertised.listeners')),
    protocols: [...implied, String(read('listener.security.protocol.map') ?? '')].join(','),
    controllers,
    hostname,
  });
}

function readLimits(
  integer: (name: string) => number,
  overrides: string,
  where: (name: string) => string,
): ServerLimits {
  const orInfinity = (value: number): number => (value < 0 ? Infinity : value);
  return Object.freeze({
    ...SERVER_LIMITS,
    requestBytesMax: integer('socket.request.max.bytes'),
    requestHeapBytesMax: requestHeapBytesMax(integer),
    queuedRequestBytesMax: orInfinity(integer('queued.max.request.bytes')),
    queuedResponseBytesMax: orInfinity(integer('trunkline.queued.max.response.bytes')),
    connectionsMax: integer('max.connections'),
    connectionsPerHostMax: integer('max.connections.per.ip'),
    connectionsPerHostOverrides: readOverrides(overrides, where('max.connections.per.ip.overrides')),
    connectionsPerSecondMax: integer('max.connection.creation.rate'),
    idleMsMax: orInfinity(integer('connections.max.idle.ms')),
  });
}

/** By default, a request can name every partition of the cluster, each in a topic of its own. */
function requestHeapBytesMax(integer: (name: string) => number): number {
  const configured = integer('trunkline.request.max.heap.bytes');
  if (configured >= 0) return configured;
  return Math.max(REQUEST_HEAP_BYTES_MAX, integer('max.partitions') * HEAP_BYTES_PER_NAMED_PARTITION);
}

function readOverrides(text: string, origin: string): ReadonlyMap<string, number> {
  const overrides = new Map<string, number>();
  for (const pair of text.split(',')) {
    if (pair.trim() === '') continue;
    const match = /^(.+):(\d+)$/.exec(pair.trim());
    if (match === null || Number(match[2]) > UNLIMITED) {
      const name = 'max.connections.per.ip.overrides';
      throw new ConfigFault(name, `${origin}: ${name}=${text} must have the form host:limit,host:limit`);
    }
    overrides.set(match[1]!, Number(match[2]));
  }
  return overrides;
}
