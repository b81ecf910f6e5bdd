import type { NewRaftVoter } from '@trunkline/kafka-client';
import { CliError } from '../core/errors.js';
import type { Session } from '../core/session.js';
import { type MoveOptions, balanceCluster } from './balance.js';
import { DEFAULT_REPLICAS, SAFE_REPLICAS, brokerConfig, findLowDefault } from './durability.js';
import { Operation, counted } from './operation.js';
import { parseListener } from './quorum.js';
import { type ClusterState, readClusterState } from './state.js';

/** Finishes what `trunkline-broker grow` starts: gives the new nodes their votes, and every topic three replicas. */
export async function grow(session: Session, options: MoveOptions): Promise<void> {
  const operation = await Operation.start(session);
  const state = await readClusterState(operation);
  const newVoters = await findNewVoters(operation, state);
  const voters = state.quorum.voters.filter(({ nodeId }) => state.following.has(nodeId)).length + newVoters.length;
  if (voters < SAFE_REPLICAS) {
    const problem = `the cluster would have ${counted(voters, 'running voter')}, and needs ${SAFE_REPLICAS}`;
    throw new CliError(`${problem}; start the other nodes as "trunkline-broker grow --help" describes`);
  }
  const low = await findLowDefault(operation, state, SAFE_REPLICAS);
  if (low !== undefined) {
    const advice = `set ${DEFAULT_REPLICAS}=${SAFE_REPLICAS} on every node and restart it`;
    throw new CliError(`node ${low} would create topics with fewer than ${SAFE_REPLICAS} replicas; ${advice}`);
  }
  await balanceCluster(
    operation,
    state,
    { ...options, replicationFactor: SAFE_REPLICAS },
    {
      steps: newVoters.map(({ nodeId }) => `make node ${nodeId} a voter`),
      run: async () => {
        for (const voter of newVoters) {
          await operation.admin.cluster.addRaftVoter(voter);
          operation.note(`node ${voter.nodeId} is a voter`);
        }
      },
    },
  );
}

/** The brokers that follow the quorum without a vote, although their own `controller.quorum.voters` names them. */
async function findNewVoters(
  operation: Operation,
  { quorum, brokers, following }: ClusterState,
): Promise<NewRaftVoter[]> {
  const listenerName = quorum.nodes[0]?.listeners[0]?.name;
  const found: NewRaftVoter[] = [];
  for (const { nodeId, isFenced } of brokers) {
    if (isFenced || !following.has(nodeId) || quorum.voters.some((voter) => voter.nodeId === nodeId)) continue;
    // An earlier disk of the node stays in the list for a while.
    const [observer] = quorum.observers
      .filter((one) => one.nodeId === nodeId)
      .toSorted((left, right) => (right.lastFetchMs ?? 0) - (left.lastFetchMs ?? 0));
    const entries = ((await brokerConfig(operation, nodeId, 'controller.quorum.voters')) ?? '').split(',');
    const [, address] = entries.map((entry) => entry.trim().split('@')).find(([id]) => id === String(nodeId)) ?? [];
    if (address === undefined || listenerName === undefined || observer?.directoryId === undefined) continue;
    found.push({
      nodeId,
      directoryId: observer.directoryId,
      listeners: [parseListener(`${listenerName}://${address}`)],
    });
  }
  return found;
}
