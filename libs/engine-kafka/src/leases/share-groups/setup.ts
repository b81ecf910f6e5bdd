import { type SubscriptionOptions, TrunklineError } from '@trunkline/bus/engine';
import { type Admin, type Cluster, KafkaError, type TopicPartition, offsetsFor } from '@trunkline/kafka-client';
import { READY_TIMEOUT_MS } from '../../readiness.js';
import { hasShareGroups } from '../group-type.js';

/** The configs of a share group that its members must know. */
export interface ShareGroupLimits {
  /** How far delivery may run ahead of a partition's oldest unfinished record. */
  readonly recordLocks: number;
  readonly lockMs: number;
}

export interface ShareGroupSpec {
  readonly group: string;
  readonly isNew: boolean;
  readonly options: SubscriptionOptions;
  readonly partitions: readonly TopicPartition[];
}

/** A group config since Kafka 4.3, whose brokers also renew locks and limit a fetch exactly. */
const DELIVERY_LIMIT = 'share.delivery.count.limit';
/** The highest limit that Kafka allows by default. */
const MIN_DELIVERY_LIMIT = 10;
const REQUIRED_CONFIGS: Readonly<Record<string, string>> = {
  // A new group's start is set explicitly, so this applies to added partitions and re-created topics.
  'share.auto.offset.reset': 'earliest',
  'share.isolation.level': 'read_committed',
  'share.renew.acknowledge.enable': 'true',
};
const STATE_TOPIC = '__share_group_state';
const STATE_REPLICAS = 'share.coordinator.state.topic.replication.factor';
const DEFAULT_STATE_REPLICAS = 3;
const BROKERS_ASKED = 3;

/** Whether Kafka's own share groups can serve a subscription. They have neither key order nor priorities. */
export function fitsShareGroups({ order, preferred = [] }: Pick<SubscriptionOptions, 'order' | 'preferred'>): boolean {
  return order === 'none' && preferred.length === 0;
}

export async function canUseShareGroups(cluster: Cluster, options: SubscriptionOptions): Promise<boolean> {
  return fitsShareGroups(options) && (await hasShareGroups(cluster));
}

/**
 * Configures a share group so that it loses no job, and sets the start of a new one. If that is not possible, it resolves
 * with undefined for a new group, which then owns partitions, and rejects for an existing one.
 */
export async function prepareShareGroup(
  cluster: Cluster,
  admin: Admin,
  spec: ShareGroupSpec,
): Promise<ShareGroupLimits | undefined> {
  const { group, isNew, options } = spec;
  const obstacle =
    (await missingWriteAccess(admin, options.channels)) ??
    (isNew ? await missingStateTopic(cluster, admin) : undefined);
  const result = obstacle ?? (await configure(admin, group));
  if (typeof result !== 'string') {
    if (isNew) await setStart(cluster, admin, spec);
    return result;
  }
  if (!isNew) throw new TrunklineError('ENGINE_REFUSED', `share group ${group} could lose jobs, because ${result}`);
  cluster.ports.logger.info(`the workers of group ${group} own partitions instead of leasing jobs, because ${result}`);
  return undefined;
}

async function missingWriteAccess(admin: Admin, channels: readonly string[]): Promise<string | undefined> {
  const topics = (await admin.topics.describe(channels, { includeAuthorizedOperations: true })).values();
  const denied = topics.find(({ authorizedOperations }) => authorizedOperations?.includes('write') !== true);
  return denied && `retries need the Write permission on topic ${denied.name}`;
}

/**
 * Returns the reason if the state topic of share groups cannot be created. A small cluster with Kafka's defaults has
 * too few brokers for it, and its share groups would wait indefinitely.
 */
async function missingStateTopic(cluster: Cluster, admin: Admin): Promise<string | undefined> {
  const { brokers } = cluster.image;
  const replicas = await stateReplicas(admin, [...brokers.keys()].slice(0, BROKERS_ASKED));
  if (brokers.size >= replicas || (await admin.topics.describe([STATE_TOPIC])).get(STATE_TOPIC)?.ok === true) {
    return undefined;
  }
  return `${STATE_REPLICAS} (${replicas}) exceeds the number of brokers`;
}

/**
 * Reads the state topic's replication factor from the first broker that responds, because the metadata still lists a
 * broker for some seconds after it has died.
 */
async function stateReplicas(admin: Admin, nodeIds: readonly number[]): Promise<number> {
  const others = new AbortController();
  const read = async (nodeId: number): Promise<number> => {
    const broker = { type: 'broker', name: String(nodeId) } as const;
    const configs = await admin.configs.describe([broker], { names: [STATE_REPLICAS], signal: others.signal });
    return Number(configs.get(broker)?.value?.get(STATE_REPLICAS)?.value ?? DEFAULT_STATE_REPLICAS);
  };
  return await Promise.race(nodeIds.map(read)).finally(() => others.abort());
}

/** Resolves with the group's limits, or with the reason why it cannot be configured. */
async function configure(admin: Admin, name: string): Promise<ShareGroupLimits | string> {
  const resource = { type: 'group', name } as const;
  try {
    const configs = (await admin.configs.describe([resource])).value(resource);
    const numberOf = (config: string): number => Number(configs.get(config)?.value);
    if (!configs.has(DELIVERY_LIMIT)) return `the brokers have no group config ${DELIVERY_LIMIT}`;
    const changes = Object.entries(REQUIRED_CONFIGS).filter(([config, value]) => configs.get(config)?.value !== value);
    if (numberOf(DELIVERY_LIMIT) < MIN_DELIVERY_LIMIT) changes.push([DELIVERY_LIMIT, String(MIN_DELIVERY_LIMIT)]);
    if (changes.length > 0) (await admin.configs.alter([{ ...resource, set: Object.fromEntries(changes) }])).check();
    return {
      recordLocks: numberOf('share.partition.max.record.locks'),
      lockMs: numberOf('share.record.lock.duration.ms'),
    };
  } catch (reason) {
    if (!(reason instanceof KafkaError) || reason.retriable || reason.is('CLOSED')) throw reason;
    return `its configs cannot be set, which needs AlterConfigs on the group (${reason.code}: ${reason.detail})`;
  }
}

/**
 * Sets the start offsets of a new group. For `earliest` none are set, so a slow worker can never rewind what another
 * one has finished.
 */
async function setStart(cluster: Cluster, admin: Admin, { group, options, partitions }: ShareGroupSpec): Promise<void> {
  if (options.from === 'earliest') return;
  const ends = await offsetsFor(cluster, partitions, 'latest', { timeoutMs: READY_TIMEOUT_MS });
  for (const { error } of ends) if (error !== undefined) throw error;
  const offsets = ends.map(({ topic, partition, offset }) => ({ topic, partition, startOffset: offset }));
  const [failure] = (await admin.shareGroups.alterOffsets(group, offsets, { timeoutMs: READY_TIMEOUT_MS })).failures;
  // A worker that started at the same time has set the start and joined.
  if (failure !== undefined && !failure[1].is('NON_EMPTY_GROUP')) throw failure[1];
}
