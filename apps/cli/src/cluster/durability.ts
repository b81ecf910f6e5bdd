import type { ConfigChanges } from '@trunkline/kafka-client';
import type { Operation } from './operation.js';
import type { ClusterState } from './state.js';
import { MIN_ISR, readTopicConfigs } from './topic-configs.js';

/** With three replicas of which two must acknowledge, any one node can fail without a loss or an outage. */
export const SAFE_REPLICAS = 3;
export const DEFAULT_REPLICAS = 'default.replication.factor';
const SAFE_MIN_ISR = 2;

/**
 * Finds the `min.insync.replicas` that would still let a record of three replicas be acknowledged from one disk. A user
 * topic's own value is its owner's choice, and stays.
 */
export async function minIsrChanges(
  operation: Operation,
  { partitions, current }: ClusterState,
  factors: { readonly internal: number; readonly all: number },
): Promise<ConfigChanges[]> {
  const set = { [MIN_ISR]: String(SAFE_MIN_ISR) };
  const changes: ConfigChanges[] = [];
  if (factors.all >= SAFE_REPLICAS) {
    const ofCluster = await brokerConfig(operation, current.viaNodeId, MIN_ISR);
    if (Number(ofCluster) < SAFE_MIN_ISR) changes.push({ type: 'broker', name: '', set });
  }
  if (factors.internal < SAFE_REPLICAS) return changes;
  const internal = partitions.flatMap(({ topic, isInternal }) => (isInternal ? [topic] : []));
  for (const [name, configs] of await readTopicConfigs(operation.admin, internal, [MIN_ISR], current)) {
    if (Number(configs.get(MIN_ISR)?.value) < SAFE_MIN_ISR) changes.push({ type: 'topic', name, set });
  }
  return changes;
}

export function describeMinIsrChange({ name }: ConfigChanges): string {
  return `set ${MIN_ISR}=${SAFE_MIN_ISR} for ${name === '' ? 'the cluster' : name}`;
}

/** Returns a broker that would give new topics fewer than `factor` replicas if it were the active controller. */
export async function findLowDefault(
  operation: Operation,
  { brokers }: ClusterState,
  factor: number,
): Promise<number | undefined> {
  for (const { nodeId, isFenced } of brokers) {
    if (!isFenced && Number(await brokerConfig(operation, nodeId, DEFAULT_REPLICAS)) < factor) return nodeId;
  }
  return undefined;
}

export async function brokerConfig({ admin }: Operation, nodeId: number, name: string): Promise<string | undefined> {
  const broker = { type: 'broker', name: String(nodeId) } as const;
  return (await admin.configs.describe([broker], { names: [name] })).value(broker).get(name)?.value;
}
