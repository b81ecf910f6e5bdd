import { type NewRaftVoter, type QuorumReplica, type RaftVoter, quorumHealthOf } from '@trunkline/kafka-client';
import { CliError, UsageError } from '../core/errors.js';
import type { Session } from '../core/session.js';

export async function describe(session: Session): Promise<void> {
  const quorum = await (await session.admin()).cluster.describeQuorum();
  const { leaderId, leaderEpoch, highWatermark, voters, observers } = quorum;
  const { unreachable } = quorumHealthOf(quorum);
  const endOffset = Math.max(...voters.map(({ logEndOffset }) => logEndOffset));
  const withRole = (role: string) => (replica: QuorumReplica) => ({
    ...replica,
    role: role === 'voter' && replica.nodeId === leaderId ? 'leader' : role,
    lag: endOffset - replica.logEndOffset,
    isUnreachable: role === 'voter' && unreachable.includes(replica.nodeId),
  });
  const nodes = [...voters.map(withRole('voter')), ...observers.map(withRole('observer'))];
  session.print.result({ leaderId, leaderEpoch, highWatermark, nodes }, () => ({
    head: ['node', 'role', 'directory id', 'lag', 'last fetch'],
    rows: nodes.map(({ nodeId, role, directoryId, lag, lastFetchMs, isUnreachable }) => {
      return [
        nodeId,
        isUnreachable ? `${role}, unreachable` : role,
        directoryId,
        lag,
        lastFetchMs === undefined ? undefined : new Date(lastFetchMs).toISOString(),
      ];
    }),
  }));
}

export interface AddOptions {
  readonly listener: readonly string[];
  readonly directoryId?: string;
}

export async function add(session: Session, nodeId: number, options: AddOptions): Promise<void> {
  const listeners = options.listener.map(parseListener);
  const { cluster } = await session.admin();
  const { observers } = await cluster.describeQuorum();
  const candidates = observers.filter(({ directoryId }) => directoryId === (options.directoryId ?? directoryId));
  await cluster.addRaftVoter({ ...identify(nodeId, candidates, 'observer'), listeners });
  session.print.result({ added: nodeId }, () => `node ${nodeId} is a voter`);
}

export async function remove(session: Session, nodeId: number): Promise<void> {
  const { cluster } = await session.admin();
  const quorum = await cluster.describeQuorum();
  const { voters } = quorum;
  const voter = identify(nodeId, voters, 'voter');
  // Trunkline's broker checks this too, but Apache Kafka does not.
  const unreachable = quorumHealthOf(quorum).unreachable.filter((id) => id !== nodeId);
  if (unreachable.length > 0 && 2 * unreachable.length >= voters.length - 1) {
    throw new CliError(
      `removing voter ${nodeId} would stop the quorum; first start or remove voter ${unreachable.join(', ')}`,
    );
  }
  await session.confirm(`remove node ${nodeId} from the quorum, leaving ${voters.length - 1} voters`);
  await cluster.removeRaftVoter(voter);
  session.print.result({ removed: nodeId }, () => `node ${nodeId} is no longer a voter`);
}

function identify(nodeId: number, replicas: readonly QuorumReplica[], role: string): RaftVoter {
  const [found, other] = replicas.filter((replica) => replica.nodeId === nodeId);
  if (found === undefined) throw new CliError(`no ${role} has the node ID ${nodeId}; see "trunkline quorum describe"`);
  if (other !== undefined) throw new UsageError(`several ${role}s have the node ID ${nodeId}; pass --directory-id`);
  if (found.directoryId === undefined) throw new CliError('this quorum is static, so its voters cannot be changed');
  return { nodeId, directoryId: found.directoryId };
}

export function parseListener(text: string): NewRaftVoter['listeners'][number] {
  const [, name, ipv6, host, port] = /^(\w+):\/\/(?:\[([\da-f:]+)\]|([\w.-]+)):(\d{1,5})$/i.exec(text) ?? [];
  if (name === undefined || Number(port) < 1 || Number(port) > 65_535) {
    throw new UsageError(`--listener must look like CONTROLLER://host:9093, got "${text}"`);
  }
  return { name: name.toUpperCase(), host: ipv6 ?? host!, port: Number(port) };
}
