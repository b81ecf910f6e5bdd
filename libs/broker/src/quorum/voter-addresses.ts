import type { NodeId } from '@trunkline/kernel';
import type { Endpoint } from '@trunkline/broker-raft';
import type { QuorumVoter } from '../config/cluster.js';

/**
 * Chooses between a voter's address in the metadata log and the one in controller.quorum.voters, if they differ.
 *
 * The log is right after one voter has moved and announced it. The setting is right after all have moved together,
 * because an announcement needs a leader. So a failed request makes the next one try the other address.
 */
export class VoterAddresses {
  /** The stored address of each node whose configured address is in use instead. */
  readonly #failed = new Map<NodeId, Endpoint>();

  constructor(
    private readonly configured: readonly QuorumVoter[],
    private readonly listenerName: string,
  ) {}

  choose(id: NodeId, stored: Endpoint | undefined): Endpoint | undefined {
    const voter = this.configured.find(({ nodeId }) => nodeId === id);
    if (voter === undefined || (stored !== undefined && !isSameAddress(stored, this.#failed.get(id)))) return stored;
    return isSameAddress(voter, stored) ? stored : { name: this.listenerName, host: voter.host, port: voter.port };
  }

  /** Reports that node `id` did not respond at the address that {@link choose} returned. */
  failed(id: NodeId, tried: Endpoint, stored: Endpoint | undefined): void {
    if (isSameAddress(tried, stored)) this.#failed.set(id, tried);
    else this.#failed.delete(id);
  }
}

function isSameAddress(one: Pick<Endpoint, 'host' | 'port'>, other: Endpoint | undefined): boolean {
  return one.host === other?.host && one.port === other.port;
}
