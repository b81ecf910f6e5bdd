import { CliError } from '../core/errors.js';
import type { Session } from '../core/session.js';
import type { MoveOptions } from './balance.js';
import type { Disks } from './disks.js';
import { DEFAULT_REPLICAS, brokerConfig } from './durability.js';
import { requireVisibleTopics } from './hidden-topics.js';
import { LeavingNode, unless } from './leaving-node.js';
import { Mover, afterOngoingMoves, readDisks, requireLeaders } from './mover.js';
import type { PlannedMove } from './moves.js';
import { Operation, counted } from './operation.js';
import { type OngoingMove, ongoingMoves, valuesOfExisting } from './partitions.js';
import { planEvacuation } from './placement/planner.js';
import { approve } from './plan-report.js';
import { type ClusterState, majorityOf, readClusterState } from './state.js';
import { permanentlyThrottled, removeThrottles } from './throttles.js';

export interface DecommissionOptions extends MoveOptions {
  readonly cancel?: boolean;
}

/** Each step checks whether it is still needed, so an interrupted run is continued by the next one. */
export async function decommission(session: Session, nodeId: number, options: DecommissionOptions): Promise<void> {
  const operation = await Operation.start(session);
  if (options.cancel === true) return await cancel(operation, nodeId);
  const state = await readClusterState(operation);
  const disks = await readDisks(operation, state);
  await requireVisibleTopics(operation, state, disks, nodeId);
  const broker = state.brokers.find((one) => one.nodeId === nodeId);
  const isVoter = state.quorum.voters.some((one) => one.nodeId === nodeId);
  if (broker === undefined && !isVoter && !state.partitions.some(({ replicas }) => replicas.includes(nodeId))) {
    return session.print.result({ nodeId, isStarted: false }, () => `node ${nodeId} is not part of the cluster`);
  }
  const incoming = state.moves.filter(({ adding }) => adding.includes(nodeId));
  requireQuorumWithout(state, nodeId);
  const moves = plan(afterOngoingMoves(state), disks, nodeId);
  await requireBrokersForNewTopics(operation, state, disks, nodeId);
  if (isVoter && state.quorum.voters.length === 3) {
    operation.note('two voters would remain, and both must then run; add a voter first to tolerate a failure');
  }
  const before = [
    ...(disks.responded(nodeId) ? [`keep new partitions away from node ${nodeId}`] : []),
    ...(incoming.length > 0 ? [`cancel ${counted(incoming.length, 'move')} to node ${nodeId}`] : []),
  ];
  const after = [
    ...(isVoter ? [`remove the vote of node ${nodeId}`] : []),
    ...(broker === undefined ? [] : [`unregister node ${nodeId}`]),
  ];
  if (!(await approve(operation, { before, moves, after }, { state, disks, dryRun: options.dryRun }))) return;

  const node = new LeavingNode(operation, nodeId, disks.responded(nodeId));
  await node.start();
  await cancelMoves(operation, incoming);
  const moved = await evacuateAndRemove(operation, node, options.throttle);
  const summary = `node ${nodeId} is decommissioned; stop it if it still runs, and do not start it again`;
  session.print.result({ nodeId, isStarted: true, moved }, () => summary);
}

/** Resolves with the number of partitions that were moved. */
async function evacuateAndRemove(operation: Operation, node: LeavingNode, throttle: number): Promise<number> {
  const { nodeId } = node;
  let isRemoved = false;
  const mover = new Mover(operation, throttle, async () => {
    if (isRemoved || !(await node.isCancelled())) return;
    // This run may have started a batch after the cancellation.
    await revertEvacuation(operation, nodeId);
    throw new CliError(`the decommission of node ${nodeId} was cancelled`);
  });
  const evacuate = (): ReturnType<Mover['run']> => mover.run((state, disks) => plan(state, disks, nodeId));
  const { state } = await evacuate();
  requireQuorumWithout(state, nodeId);
  await node.commit();
  // The vote goes first: a voter that exits while it still counts is a failure that the quorum may not survive.
  if (await removeVote(operation, state, nodeId)) await evacuate();
  await node.finish();
  isRemoved = true;
  // A node that could not be cordoned may have been given a new partition just before it was unregistered.
  return (await evacuate()).moved;
}

function plan(state: ClusterState, disks: Disks, nodeId: number): PlannedMove[] {
  const nodes = state.brokers.filter((one) => disks.responded(one.nodeId) && !disks.isCordoned(one.nodeId));
  const moves = planEvacuation(nodeId, state.partitions, nodes);
  requireLeaders(state, moves);
  disks.requireSpace(moves);
  return moves;
}

function requireQuorumWithout({ quorum, following }: ClusterState, nodeId: number): void {
  const voter = quorum.voters.find((one) => one.nodeId === nodeId);
  if (voter === undefined) return;
  const others = quorum.voters.filter((one) => one !== voter).map((one) => one.nodeId);
  if (others.length === 0) throw new CliError(`node ${nodeId} is the only voter; add another one first`);
  if (voter.directoryId === undefined) throw new CliError('this quorum is static, so its voters cannot be changed');
  const down = others.filter((id) => !following.has(id));
  if (others.length - down.length >= majorityOf(others.length)) return;
  throw new CliError(`the quorum would have no majority without node ${nodeId}; first start node ${down.join(', ')}`);
}

async function requireBrokersForNewTopics(
  operation: Operation,
  { brokers, current }: ClusterState,
  disks: Disks,
  nodeId: number,
): Promise<void> {
  if (!brokers.some((one) => one.nodeId === nodeId)) return;
  const remaining = brokers.filter((one) => one.nodeId !== nodeId && !disks.isCordoned(one.nodeId)).length;
  const factor = Number(await brokerConfig(operation, current.viaNodeId, DEFAULT_REPLICAS));
  if (remaining >= factor) return;
  const problem = `${counted(remaining, 'broker')} would remain, but ${DEFAULT_REPLICAS} is ${factor}`;
  throw new CliError(`${problem}, so no topic could be created; add a broker first, or lower that setting`);
}

async function cancel(operation: Operation, nodeId: number): Promise<void> {
  const wasLeaving = await new LeavingNode(operation, nodeId, true).cancel();
  if (wasLeaving) await revertEvacuation(operation, nodeId);
  const summary = wasLeaving
    ? `node ${nodeId} can get replicas again; "trunkline cluster balance" moves some to it`
    : `node ${nodeId} is not leaving, so nothing was cancelled; "trunkline doctor" names the nodes that are`;
  operation.session.print.result({ nodeId, isCordoned: false }, () => summary);
}

/** Cancels the moves away from the node. The throttle stays only while other moves need it. */
async function revertEvacuation(operation: Operation, nodeId: number): Promise<void> {
  const { admin } = operation;
  const moves = await ongoingMoves(admin);
  const outgoing = moves.filter(({ removing }) => removing.includes(nodeId));
  if (outgoing.length > 0) await cancelMoves(operation, outgoing);
  // An interrupted run leaves its throttle even if its moves have completed since.
  if (outgoing.length === moves.length) await removeThrottles(admin, await permanentlyThrottled(admin));
}

async function cancelMoves({ admin }: Operation, moves: readonly OngoingMove[]): Promise<void> {
  const outcomes = await admin.cluster.alterReassignments(moves.map((move) => ({ ...move, replicas: null })));
  if (outcomes.failures.some(([, error]) => !error.is('NO_REASSIGNMENT_IN_PROGRESS'))) valuesOfExisting(outcomes);
}

/** Resolves with whether the node was a voter. */
async function removeVote(operation: Operation, state: ClusterState, nodeId: number): Promise<boolean> {
  const directoryId = state.quorum.voters.find((one) => one.nodeId === nodeId)?.directoryId;
  if (directoryId === undefined) return false;
  await operation.admin.cluster.removeRaftVoter({ nodeId, directoryId }).catch(unless('VOTER_NOT_FOUND'));
  operation.note(`node ${nodeId} is no longer a voter`);
  return true;
}
