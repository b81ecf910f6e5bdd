import { CliError } from '../core/errors.js';
import type { Session } from '../core/session.js';
import type { Disks } from './disks.js';
import { DEFAULT_REPLICAS, SAFE_REPLICAS, describeMinIsrChange, findLowDefault, minIsrChanges } from './durability.js';
import { NEEDS_ALL_TOPICS, hiddenTopics } from './hidden-topics.js';
import { Mover, afterOngoingMoves, readDisks, requireLeaders } from './mover.js';
import type { PlannedMove } from './moves.js';
import { Operation, counted, listed } from './operation.js';
import { type PlacedPartition, describePartitions } from './partitions.js';
import { planBalance } from './placement/planner.js';
import { approve } from './plan-report.js';
import { type ClusterState, readClusterState } from './state.js';

export interface MoveOptions {
  /** Bytes per second for each broker. */
  readonly throttle: number;
  readonly dryRun?: boolean;
}

export interface BalanceOptions extends MoveOptions {
  readonly replicationFactor?: number;
}

/** Work that is confirmed together with the balancing, and runs before it. */
export interface Preparation {
  readonly steps: readonly string[];
  run(): Promise<void>;
}

export async function balance(session: Session, options: BalanceOptions): Promise<void> {
  const operation = await Operation.start(session);
  await balanceCluster(operation, await readClusterState(operation), options);
}

export async function balanceCluster(
  operation: Operation,
  state: ClusterState,
  { replicationFactor = 1, throttle, dryRun }: BalanceOptions,
  preparation?: Preparation,
): Promise<void> {
  const disks = await readDisks(operation, state);
  const moves = plan(afterOngoingMoves(state), disks, replicationFactor);
  for (const { nodeId } of state.brokers.filter((broker) => disks.isCordoned(broker.nodeId))) {
    operation.note(
      `node ${nodeId} is cordoned; "trunkline cluster decommission ${nodeId} --cancel" lets it have replicas`,
    );
  }
  const visible = state.partitions.map(({ topic }) => topic);
  const hidden = await hiddenTopics(operation.admin, disks.topics(), visible);
  if (hidden.length > 0) operation.note(`the plan omits ${listed(hidden)}; ${NEEDS_ALL_TOPICS}`);
  const factors = { internal: internalFactor(state, disks), all: replicationFactor };
  const after = (await minIsrChanges(operation, state, factors)).map(describeMinIsrChange);
  if (moves.length > 0 || state.partitions.some(canElectPreferred)) after.push('elect the preferred leaders');
  if (!(await approve(operation, { before: preparation?.steps ?? [], moves, after }, { state, disks, dryRun }))) return;

  await preparation?.run();
  const result = await new Mover(operation, throttle).run((now, nowDisks) => plan(now, nowDisks, replicationFactor));
  const changes = await minIsrChanges(operation, result.state, factors);
  (await operation.admin.configs.alter(changes)).check();
  for (const change of changes) operation.note(describeMinIsrChange(change));
  if ((await findLowDefault(operation, result.state, replicationFactor)) !== undefined) {
    operation.note(
      `new topics get fewer replicas until every node starts with ${DEFAULT_REPLICAS}=${replicationFactor}`,
    );
  }
  await electPreferred(operation, result.state);
  await report(operation, result.state, result.moved);
}

function plan(state: ClusterState, disks: Disks, replicationFactor: number): PlannedMove[] {
  const nodes = state.brokers.filter(({ nodeId }) => !disks.isCordoned(nodeId));
  const known = [...state.brokers.map(({ nodeId }) => nodeId), ...state.partitions.flatMap(({ replicas }) => replicas)];
  const down = known.find((id) => !disks.responded(id));
  if (down !== undefined) {
    throw new CliError(`node ${down} is down; start it, or remove it with "trunkline cluster decommission ${down}"`);
  }
  if (replicationFactor > nodes.length) {
    const available = `the cluster has ${nodes.length} that can take replicas`;
    throw new CliError(`a replication factor of ${replicationFactor} needs as many brokers, but ${available}`);
  }
  const internal = Math.max(replicationFactor, internalFactor(state, disks));
  const partitions = state.partitions.map((one) => ({
    ...one,
    minReplicas: one.isInternal ? internal : replicationFactor,
  }));
  const moves = planBalance(partitions, nodes);
  requireLeaders(state, moves);
  disks.requireSpace(moves);
  return moves;
}

function internalFactor({ brokers }: ClusterState, disks: Disks): number {
  return Math.min(SAFE_REPLICAS, brokers.filter(({ nodeId }) => !disks.isCordoned(nodeId)).length);
}

function canElectPreferred({ leader, replicas: [preferred], isr }: PlacedPartition): boolean {
  return leader !== preferred && isr.includes(preferred!);
}

async function electPreferred(operation: Operation, { partitions }: ClusterState): Promise<void> {
  const outcomes = await operation.admin.cluster.electLeaders('preferred', partitions.filter(canElectPreferred));
  const expected = ['ELECTION_NOT_NEEDED', 'PREFERRED_LEADER_NOT_AVAILABLE', 'UNKNOWN_TOPIC_OR_PARTITION'];
  const failure = outcomes.failures.find(([, { code }]) => !expected.includes(code));
  if (failure !== undefined) throw failure[1];
}

async function report(operation: Operation, { brokers, current }: ClusterState, moved: number): Promise<void> {
  const partitions = await describePartitions(operation.admin, undefined, current);
  const single = new Set(partitions.flatMap(({ topic, replicas }) => (replicas.length === 1 ? [topic] : []))).size;
  if (single > 0 && brokers.length > 1) {
    const factor = Math.min(SAFE_REPLICAS, brokers.length);
    operation.note(`a lost disk would lose records of ${counted(single, 'topic')}; add --replication-factor ${factor}`);
  }
  const nodes = brokers.map(({ nodeId, rack }) => ({
    nodeId,
    rack,
    leaders: partitions.filter(({ leader }) => leader === nodeId).length,
    replicas: partitions.filter(({ replicas }) => replicas.includes(nodeId)).length,
  }));
  operation.session.print.result({ isStarted: true, moved, nodes }, () => ({
    head: ['node', 'rack', 'leaders', 'replicas'],
    rows: nodes.map(({ nodeId, rack, leaders, replicas }) => [nodeId, rack, leaders, replicas]),
  }));
}
