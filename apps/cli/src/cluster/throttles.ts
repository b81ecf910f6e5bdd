import type { Admin, ConfigChanges } from '@trunkline/kafka-client';
import { type PlannedMove, addedReplicas } from './moves.js';
import { valuesOfExisting } from './partitions.js';
import { readTopicConfigs } from './topic-configs.js';

const RATES = ['leader.replication.throttled.rate', 'follower.replication.throttled.rate'];
const SOURCES = 'leader.replication.throttled.replicas';
const TARGETS = 'follower.replication.throttled.replicas';

/**
 * The topics whose replicas are all throttled, with `*`. No move sets that, so it is an operator's permanent throttle.
 * The functions below leave these topics alone, and the brokers' rates too if there are any.
 */
export async function permanentlyThrottled(admin: Admin): Promise<ReadonlySet<string>> {
  const topics = (await admin.topics.list({ includeInternal: true })).map(({ name }) => name);
  const configs = await readTopicConfigs(admin, topics, [SOURCES, TARGETS]);
  return new Set(topics.filter((name) => [...(configs.get(name)?.values() ?? [])].some(({ value }) => value === '*')));
}

/** Limits the copying of the moves as Kafka's tool does, and keeps the throttles of earlier moves. */
export async function throttle(
  admin: Admin,
  moves: readonly PlannedMove[],
  bytesPerSecond: number,
  permanent: ReadonlySet<string> = new Set(),
): Promise<void> {
  const names = [...new Set(moves.map(({ topic }) => topic))].filter((name) => !permanent.has(name));
  const topics = names.map((name): ConfigChanges => {
    const entries = (nodes: (move: PlannedMove) => readonly number[]): string =>
      moves.flatMap((move) => (move.topic === name ? nodes(move).map((id) => `${move.partition}:${id}`) : [])).join();
    const targets = entries(addedReplicas);
    const append = { [SOURCES]: entries(({ from }) => from), ...(targets !== '' && { [TARGETS]: targets }) };
    return { type: 'topic', name, append };
  });
  const set = Object.fromEntries(RATES.map((name) => [name, String(bytesPerSecond)]));
  const brokers = permanent.size > 0 ? [] : await forEveryBroker(admin, { set });
  valuesOfExisting(await admin.configs.alter([...topics, ...brokers]));
}

export async function removeThrottles(admin: Admin, permanent: ReadonlySet<string> = new Set()): Promise<void> {
  const topics = (await admin.topics.list({ includeInternal: true }))
    .filter(({ name }) => !permanent.has(name))
    .map(({ name }): ConfigChanges => ({ type: 'topic', name, remove: [SOURCES, TARGETS] }));
  const brokers = permanent.size > 0 ? [] : await forEveryBroker(admin, { remove: RATES });
  valuesOfExisting(await admin.configs.alter([...topics, ...brokers]));
}

async function forEveryBroker(admin: Admin, change: Pick<ConfigChanges, 'set' | 'remove'>): Promise<ConfigChanges[]> {
  const { brokers } = await admin.cluster.describe();
  return brokers.map(({ nodeId }) => ({ type: 'broker', name: String(nodeId), ...change }));
}
