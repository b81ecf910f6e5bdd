import { ApiError, type Crc32c, type Epoch, type NodeId, type Offset, epoch, nodeId, offset } from '@trunkline/kernel';
import type { AnyApi, RequestOf, ResponseOf } from '@trunkline/kafka-protocol';
import { errorCode, errorName } from '@trunkline/kafka-protocol';
import {
  type Endpoint,
  type Leadership,
  NO_LEADER,
  type Peer,
  type RaftErrorCode,
  type RaftRequest,
  type RaftResponse,
} from '@trunkline/broker-raft';
import type { PeerRequest, PeerResponse } from '../../peers/peers.js';

/** The node-specific inputs of a codec. */
export interface CodecContext {
  /** The name of the controller listener, to which the endpoints in responses belong. */
  readonly listenerName: string;
  readonly crc32c: Crc32c;
}

/** Converts the Raft messages of one quorum API to and from their wire format. */
export interface RaftCodec<A extends AnyApi, Request extends RaftRequest, Response extends RaftResponse> {
  readonly api: A;
  writeRequest(request: Request): PeerRequest<A>;
  /** Throws ApiError INVALID_REQUEST for another partition or an out-of-range number. */
  readRequest(requested: RequestOf<A>): Request;
  writeResponse(response: Response, context: CodecContext): ResponseOf<A>;
  /** Throws an ApiError if the response is invalid. */
  readResponse(reported: PeerResponse<A>, context: CodecContext): Response;
}

/** The error codes that Raft handles. */
const KNOWN: ReadonlySet<string> = new Set<RaftErrorCode>([
  'NONE',
  'REQUEST_TIMED_OUT',
  'NOT_LEADER_OR_FOLLOWER',
  'INVALID_REQUEST',
  'FENCED_LEADER_EPOCH',
  'UNKNOWN_LEADER_EPOCH',
  'THROTTLING_QUOTA_EXCEEDED',
  'SNAPSHOT_NOT_FOUND',
  'POSITION_OUT_OF_RANGE',
  'INCONSISTENT_CLUSTER_ID',
  'INVALID_VOTER_KEY',
  'DUPLICATE_VOTER',
  'VOTER_NOT_FOUND',
  'BROKER_NOT_AVAILABLE',
]);

/** Converts an error code. Throws it if Raft does not handle it, which discards the whole response. */
export function raftError(code: number): RaftErrorCode {
  const name: string = errorName(code);
  if (!KNOWN.has(name)) throw new ApiError(name, 'the other node returned an unexpected error');
  return name as RaftErrorCode;
}

/** Returns the only partition of the only topic. Throws INVALID_REQUEST otherwise. */
export function onlyPartition<Topic extends { readonly partitions: readonly unknown[] }>(
  topics: readonly Topic[],
  isMetadata: (topic: Topic) => boolean,
): Topic['partitions'][number] {
  const [topic, ...others] = topics;
  const partition = topic?.partitions[0];
  const isOnly = topic !== undefined && others.length === 0 && topic.partitions.length === 1 && isMetadata(topic);
  if (!isOnly || partition === undefined) {
    throw new ApiError('INVALID_REQUEST', 'the quorum has one partition: 0 of __cluster_metadata');
  }
  return partition;
}

/** A response with a top-level error has no partitions. */
export function isTopLevel({ errorCode: code }: Leadership): boolean {
  return code === 'INCONSISTENT_CLUSTER_ID';
}

/** The leadership of a response that has only an error code. */
export function bareLeadership(code: number): Leadership {
  return { errorCode: raftError(code), leaderId: NO_LEADER, leaderEpoch: epoch(0), nodeEndpoints: [] };
}

/** Reads the leader from a partition of a response. */
export function readLeadership(
  partition: { readonly errorCode: number; readonly leaderId: number; readonly leaderEpoch: number },
  nodeEndpoints: readonly { readonly nodeId: number; readonly host: string; readonly port: number }[],
  { listenerName }: CodecContext,
): Leadership {
  return {
    errorCode: raftError(partition.errorCode),
    leaderId: nodeId(partition.leaderId),
    leaderEpoch: epoch(partition.leaderEpoch),
    nodeEndpoints: nodeEndpoints.map((node) => ({
      id: nodeId(node.nodeId),
      endpoints: [{ name: listenerName, host: node.host, port: node.port }],
    })),
  };
}

/** Writes the leader for a partition of a response. */
export function writeLeadership({ errorCode: code, leaderId, leaderEpoch }: Leadership) {
  return { errorCode: errorCode(code), leaderId, leaderEpoch };
}

/** Writes one endpoint per node: that of the controller listener, or else the first. */
export function writeEndpoints(peers: readonly Peer[], { listenerName }: CodecContext) {
  return peers.flatMap(({ id, endpoints }) => {
    const endpoint = endpointOf(endpoints, listenerName);
    return endpoint === undefined ? [] : [{ nodeId: id, host: endpoint.host, port: endpoint.port }];
  });
}

/** The endpoint of the controller listener, or else the first. */
export function endpointOf(endpoints: readonly Endpoint[], listenerName: string): Endpoint | undefined {
  return endpoints.find(({ name }) => name === listenerName) ?? endpoints[0];
}

/** Null on the wire means that the sender gave no cluster id. */
export function readClusterId(clusterId: string | null): string | undefined {
  return clusterId ?? undefined;
}

export const writeClusterId = (clusterId: string | undefined): string | null => clusterId ?? null;

export const readEndpoints = (endpoints: readonly Endpoint[]): readonly Endpoint[] =>
  endpoints.map(({ name, host, port }) => ({ name, host, port }));

export function readOffset(value: bigint): Offset {
  if (value < -1n || value > MAX_SAFE) throw new ApiError('INVALID_REQUEST', `${value} is not a valid offset`);
  return offset(Number(value));
}

/** A watermark may be the largest int64, which is clamped. */
export function readWatermark(value: bigint): Offset {
  return readOffset(value > MAX_SAFE ? MAX_SAFE : value);
}

export const readEpoch = (value: number): Epoch => epoch(value);
export const readNode = (value: number): NodeId => nodeId(value);

const MAX_SAFE = BigInt(Number.MAX_SAFE_INTEGER);
