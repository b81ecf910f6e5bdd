import {
  type Address,
  ApiError,
  type Clock,
  type Logger,
  type Network,
  type NodeId,
  type Random,
} from '@trunkline/kernel';
import type { AnyApi } from '@trunkline/kafka-protocol';
import type { Peer, RaftRequest, RaftResponse, RaftTransport, Unanswered } from '@trunkline/broker-raft';
import type { QuorumVoter } from '../config/cluster.js';
import { NodePeers } from '../peers/node-peers.js';
import { MISDIRECTED } from '../peers/peer-connection.js';
import { PeerGone } from '../peers/peers.js';
import { VoterAddresses } from './voter-addresses.js';
import { beginQuorumEpochCodec, endQuorumEpochCodec } from './wire/epochs.js';
import { fetchSnapshotCodec } from './wire/fetch-snapshot.js';
import { fetchCodec } from './wire/fetch.js';
import { addRaftVoterCodec, removeRaftVoterCodec, updateRaftVoterCodec } from './wire/voter-changes.js';
import { voteCodec } from './wire/vote.js';
import { type RaftCodec, type CodecContext, endpointOf } from './wire/raft-codec.js';

export interface WireRaftTransportOptions extends CodecContext {
  readonly nodeId: NodeId;
  readonly network: Network;
  readonly clock: Clock;
  readonly random: Random;
  readonly logger: Logger;
  /** controller.quorum.voters */
  readonly voters: readonly QuorumVoter[];
  /** controller.quorum.request.timeout.ms */
  readonly requestTimeoutMs: number;
}

/** The maximum reconnect backoff, so that a returning voter is reached quickly. */
const RECONNECT_MS_MAX = 100;
/** The responses of another node that has taken over a voter's address. A node rejects its own requests as invalid. */
const WRONG_NODE_CODES: ReadonlySet<string> = new Set([
  'INCONSISTENT_CLUSTER_ID',
  'INVALID_VOTER_KEY',
  'INVALID_REQUEST',
]);

/**
 * Carries Raft messages to the other metadata replicas. Raft supplies the addresses, because the metadata may still be
 * empty. Votes, fetches and voter changes use separate connections, so a vote never waits behind the others.
 */
export class WireRaftTransport implements RaftTransport {
  readonly #options: WireRaftTransportOptions;
  readonly #peers: NodePeers;
  readonly #voterAddresses: VoterAddresses;
  /** By connection name. The name includes the address, so a node that moves gets a new connection. */
  readonly #addresses = new Map<string, Address>();
  /** The nodes that have been logged as belonging to another cluster. */
  readonly #foreignNodes = new Set<NodeId>();

  constructor(options: WireRaftTransportOptions) {
    this.#options = options;
    this.#voterAddresses = new VoterAddresses(options.voters, options.listenerName);
    const { nodeId, network, clock, random, requestTimeoutMs } = options;
    const limits = { connectMsMax: requestTimeoutMs, reconnectMsMax: RECONNECT_MS_MAX };
    const addressOf = (_id: NodeId, connectionName: string): Address | undefined => this.#addresses.get(connectionName);
    this.#peers = new NodePeers({ nodeId, network, clock, random, addressOf, limits });
  }

  async send(to: Peer, request: RaftRequest): Promise<RaftResponse | Unanswered> {
    try {
      const response = await this.#send(to, request);
      if (response.errorCode === 'INCONSISTENT_CLUSTER_ID') this.#logForeignNode(to);
      return response;
    } catch (reason) {
      if (!(reason instanceof ApiError)) throw reason;
      this.#options.logger.debug(`node ${to.id} did not respond to ${request.api}: ${reason.message}`);
      return { api: 'unanswered', refused: reason instanceof PeerGone && reason.refused };
    }
  }

  /** Closes every connection. */
  close(): void {
    this.#peers.close();
  }

  #send(to: Peer, request: RaftRequest): Promise<RaftResponse> {
    switch (request.api) {
      case 'vote':
        return this.#request(to, 'votes', voteCodec, request);
      case 'begin-quorum-epoch':
        return this.#request(to, 'votes', beginQuorumEpochCodec, request);
      case 'end-quorum-epoch':
        return this.#request(to, 'votes', endQuorumEpochCodec, request);
      case 'fetch':
        return this.#request(to, 'fetches', fetchCodec, request);
      case 'fetch-snapshot':
        return this.#request(to, 'fetches', fetchSnapshotCodec, request);
      case 'add-raft-voter':
        return this.#request(to, 'voters', addRaftVoterCodec, request);
      case 'remove-raft-voter':
        return this.#request(to, 'voters', removeRaftVoterCodec, request);
      case 'update-raft-voter':
        return this.#request(to, 'voters', updateRaftVoterCodec, request);
    }
  }

  async #request<A extends AnyApi, Request extends RaftRequest, Response extends RaftResponse>(
    { id, endpoints }: Peer,
    name: string,
    codec: RaftCodec<A, Request, Response>,
    request: Request,
  ): Promise<Response> {
    const stored = endpointOf(endpoints, this.#options.listenerName);
    const endpoint = this.#voterAddresses.choose(id, stored);
    if (endpoint === undefined) throw new ApiError('BROKER_NOT_AVAILABLE', 'its address is unknown');
    const { host, port } = endpoint;
    const connectionName = `quorum-${name} ${host}:${port}`;
    this.#addresses.set(connectionName, endpoint); // Its listener name determines the security of the connection.
    const timing = { timeoutMs: this.#options.requestTimeoutMs, connectionName };
    let isRightNode = false;
    try {
      const reported = await this.#peers.request(id, codec.api, codec.writeRequest(request), timing);
      const response = codec.readResponse(reported, this.#options);
      isRightNode = !WRONG_NODE_CODES.has(response.errorCode);
      // If the handshake reported no node id, only the response shows that the connection leads to the wrong node.
      if (!isRightNode) this.#peers.disconnect(id, (each) => each === connectionName, MISDIRECTED);
      return response;
    } finally {
      if (!isRightNode) this.#voterAddresses.failed(id, endpoint, stored);
    }
  }

  #logForeignNode({ id }: Peer): void {
    if (this.#foreignNodes.has(id)) return;
    this.#foreignNodes.add(id);
    this.#options.logger.error(
      `node ${id} belongs to another cluster, or this node does: compare cluster.id in both meta.properties, and controller.quorum.voters. If they match, this node was formatted without --join, and has founded a separate cluster`,
    );
  }
}
