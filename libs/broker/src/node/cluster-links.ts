import {
  type Address,
  type Clock,
  type Network,
  type NodeId,
  type Random,
  asError,
  systemCode,
  sleep,
} from '@trunkline/kernel';
import { type MetadataImage, endPointOf } from '@trunkline/broker-metadata';
import { DescribeCluster } from '@trunkline/kafka-protocol';
import type { Voter } from '@trunkline/broker-raft';
import type { ClusterConfig } from '../config/cluster.js';
import { NodePeers } from '../peers/node-peers.js';
import { RelayDialer } from '../peers/relay-dialer.js';
import { endpointOf } from '../quorum/wire/raft-codec.js';
import { StartFault } from '../core/start-fault.js';
import type { Probe } from './active-controller.js';

/** Whether a connection uses a node's controller address. All others use its broker address. */
export function isQuorumConnection(connectionName: string): boolean {
  return /^(controller|metadata|quorum)/.test(connectionName);
}

const PROBE_MS_MAX = 500;
const REQUEST_TIMEOUT_MS = 1_000;
const RETRY_MS = 100;
const ANY = { includeClusterAuthorizedOperations: false };

export interface ClusterLinksOptions {
  readonly nodeId: NodeId;
  readonly cluster: ClusterConfig;
  readonly network: Network;
  readonly clock: Clock;
  readonly random: Random;
  /** The latest metadata image; undefined until there is one. */
  readonly image: () => MetadataImage | undefined;
  /** The current voters, which may differ from the configured ones. */
  readonly voters: () => readonly Voter[];
}

/** The addresses of the other nodes, and the connections to them. */
export class ClusterLinks {
  readonly peers: NodePeers;
  readonly relays: RelayDialer;
  readonly #options: ClusterLinksOptions;

  constructor(options: ClusterLinksOptions) {
    this.#options = options;
    const { nodeId, network, clock, random } = options;
    this.peers = new NodePeers({
      nodeId,
      network,
      clock,
      random,
      addressOf: (id, connectionName) => this.#addressOf(id, connectionName),
      clusterId: () => options.image()?.clusterId,
    });
    const clientId = (): string => `node-${nodeId}@${options.image()?.clusterId}`;
    this.relays = new RelayDialer({ network, clock, addressOf: this.brokerAddress, clientId });
  }

  /** The inter-broker address of a broker. */
  readonly brokerAddress = (id: NodeId): Address | undefined => {
    const { cluster, image } = this.#options;
    const broker = image()?.brokers.get(id);
    return broker && endPointOf(broker, cluster.interBrokerListener);
  };

  /** Checks whether the address accepts connections, without sending anything. */
  readonly probe: Probe = async (address) => {
    try {
      const link = await this.#options.network.connect(address, PROBE_MS_MAX);
      link.open({ data() {}, drained() {}, closed() {} });
      link.destroy();
      return 'listens';
    } catch (reason) {
      return systemCode(reason) === 'ECONNREFUSED' ? 'refused' : 'unknown';
    }
  };

  /** Fetches the cluster id from the voters, for a node that is not a voter. Rejects with a {@link StartFault}. */
  async clusterId(limitMs: number): Promise<string> {
    const { cluster, clock } = this.#options;
    const deadlineMs = clock.monotonicMs() + limitMs;
    for (let attempt = 0; ; attempt += 1) {
      const voter = cluster.voters[attempt % cluster.voters.length]!;
      try {
        const timing = { timeoutMs: REQUEST_TIMEOUT_MS, connectionName: 'controller' };
        return (await this.peers.request(voter.nodeId, DescribeCluster, ANY, timing)).clusterId;
      } catch (reason) {
        if (clock.monotonicMs() >= deadlineMs) {
          const why = `no voter in controller.quorum.voters responded within ${limitMs} ms: ${asError(reason).message}`;
          throw new StartFault(`cannot join the cluster: ${why}`, { cause: reason });
        }
      }
      await sleep(clock, RETRY_MS);
    }
  }

  /** The address of a voter that was added later. */
  #voterAddress(id: NodeId): Address | undefined {
    const { voters, cluster } = this.#options;
    const found = voters().find((voter) => voter.id === id);
    return found && endpointOf(found.endpoints, cluster.controllerListener);
  }

  #addressOf(id: NodeId, connectionName: string): Address | undefined {
    const voter = this.#options.cluster.voters.find(({ nodeId }) => nodeId === id) ?? this.#voterAddress(id);
    const broker = this.brokerAddress(id);
    return isQuorumConnection(connectionName) ? (voter ?? broker) : (broker ?? voter);
  }
}
