import { type FeatureUpdate, quorumHealth } from '@trunkline/kafka-client';
import { CliError, UsageError } from '../core/errors.js';
import type { Session } from '../core/session.js';
import { escapeControls, formatTable } from '../core/table.js';
import { describePartitions } from './partitions.js';
import { formatQuorumHealth } from './quorum-health.js';

export async function describe(session: Session): Promise<void> {
  const admin = await session.admin();
  const [cluster, partitions, quorum] = await Promise.all([
    admin.cluster.describe(),
    describePartitions(admin),
    quorumHealth(admin, session.timeoutMs),
  ]);
  const brokers = cluster.brokers
    .toSorted((left, right) => left.nodeId - right.nodeId)
    .map(({ nodeId, host, port, rack }) => ({
      nodeId,
      address: `${host}:${port}`,
      rack,
      leaders: partitions.filter(({ leader }) => leader === nodeId).length,
      replicas: partitions.filter(({ replicas }) => replicas.includes(nodeId)).length,
    }));
  const degraded = partitions
    .filter(({ leader, replicas, isr }) => leader === undefined || isr.length < replicas.length)
    .map(({ topic, partition, leader, replicas, isr }) => ({ topic, partition, leader, replicas, isr }));
  const brokerTable = {
    head: ['node', 'address', 'rack', 'leaders', 'replicas'],
    rows: brokers.map(({ nodeId, address, rack, leaders, replicas }) => [nodeId, address, rack, leaders, replicas]),
  };
  const degradedTable = {
    head: ['topic', 'partition', 'leader', 'replicas', 'in sync'],
    rows: degraded.map((row) => [row.topic, row.partition, row.leader, row.replicas.join(), row.isr.join()]),
    empty: quorum.state === 'lost' ? 'the state of the replicas is unknown' : 'all replicas are in sync',
  };
  session.print.result({ clusterId: cluster.clusterId, brokers, degraded, quorum }, () => {
    const tables = [brokerTable, degradedTable].map((table) => formatTable(table, session.print.isColored));
    const isHealthy = quorum.state === 'available' && quorum.unreachable.length === 0;
    return [...tables, ...(isHealthy ? [] : [formatQuorumHealth(quorum)])].join('\n\n');
  });
  if (quorum.state === 'lost') session.host.exitCode = 1;
}

export interface ElectOptions {
  readonly topic?: string;
  readonly partition?: number;
  readonly unclean?: boolean;
}

export async function elect(session: Session, { topic, partition, unclean = false }: ElectOptions): Promise<void> {
  if (topic === undefined && partition !== undefined) throw new UsageError('--partition needs --topic');
  const admin = await session.admin();
  const ofTopic = async (name: string) =>
    partition === undefined ? await describePartitions(admin, [name]) : [{ topic: name, partition }];
  const partitions = topic === undefined ? undefined : await ofTopic(topic);
  if (unclean) {
    const scope = topic === undefined ? 'all leaderless partitions' : escapeControls(topic);
    await session.confirm(`elect leaders for ${scope} that may lack acknowledged records`);
  }
  const outcomes = await admin.cluster.electLeaders(unclean ? 'unclean' : 'preferred', partitions);
  const elected = outcomes.keys().filter((key) => outcomes.get(key)?.ok === true);
  session.print.result({ elected }, () => ({
    head: ['topic', 'partition'],
    rows: elected.map((key) => [key.topic, key.partition]),
    empty: 'no leader changed',
  }));
  const [failure] = outcomes.failures.filter(([, error]) => !error.is('ELECTION_NOT_NEEDED'));
  if (failure !== undefined) throw failure[1];
}

export async function features(session: Session, options: { readonly set?: Record<string, string> }): Promise<void> {
  const admin = await session.admin();
  const { finalized, supported } = await admin.cluster.describeFeatures();
  const levels = new Map([...finalized].map(([name, { max }]) => [name, max]));
  const updates = Object.entries(options.set ?? {}).map(([feature, text]): FeatureUpdate => {
    if (!/^\d{1,4}$/.test(text)) throw new UsageError(`the level of ${feature} must be an integer, got "${text}"`);
    const level = Number(text);
    return { feature, level, kind: level < (levels.get(feature) ?? 0) ? 'safe_downgrade' : 'upgrade' };
  });
  if (updates.length > 0) {
    await session.confirm(`set ${updates.map(({ feature, level }) => `${feature} to ${level}`).join(', ')}`);
    (await admin.cluster.updateFeatures(updates)).check();
    for (const { feature, level } of updates) levels.set(feature, level);
  }
  const all = [...supported].map(([feature, { min, max }]) => ({ feature, level: levels.get(feature) ?? 0, min, max }));
  session.print.result(all, () => ({
    head: ['feature', 'level', 'supported'],
    rows: all.map(({ feature, level, min, max }) => [feature, level, `${min} to ${max}`]),
  }));
}

export async function logLevel(session: Session, nodeId: number, level: string): Promise<void> {
  const change = { type: 'broker_logger', name: String(nodeId), set: { root: level.toUpperCase() } } as const;
  (await (await session.admin()).configs.alter([change])).check();
  session.print.result({ nodeId, level }, () => `node ${nodeId} logs at level ${level}`);
}

export async function unregister(session: Session, nodeId: number): Promise<void> {
  const admin = await session.admin();
  const held = (await describePartitions(admin)).filter(({ replicas }) => replicas.includes(nodeId)).length;
  if (held > 0) {
    throw new CliError(`node ${nodeId} has ${held} replicas; use "trunkline cluster decommission ${nodeId}"`);
  }
  await session.confirm(`unregister node ${nodeId}`);
  await admin.cluster.unregisterBroker(nodeId);
  session.print.result({ unregistered: nodeId }, () => `unregistered: node ${nodeId}`);
}
