import { asError, type Clock, type Logger, type NodeId, offset } from '@trunkline/kernel';
import type { Peers } from '../../peers/peers.js';
import type { Partition } from '../partition.js';
import { type Verification, verifyReplica } from './verify-replica.js';

const RETRY_MS = 5000;

export interface RepairSourcesOptions {
  readonly nodeId: NodeId;
  readonly peers: Peers;
  readonly clock: Clock;
  readonly logger: Logger;
}

interface Search {
  readonly verifications: Map<NodeId, Verification>;
  retryAtMs: number;
  isLogged: boolean;
}

/**
 * Looks for a healthy replica before a damaged one is given up. Damage shows only when it is read, so being in sync does
 * not prove that a replica is healthy: two replicas that are damaged in different places must both stay in service.
 */
export class RepairSources {
  readonly #searches = new WeakMap<Partition, Search>();

  constructor(private readonly options: RepairSourcesOptions) {}

  /** Whether another in-sync replica can serve every committed record. False for a while after a search has failed. */
  async hasHealthyReplica(partition: Partition): Promise<boolean> {
    const { nodeId, peers, clock, logger } = this.options;
    const search = this.#searches.getOrInsertComputed(partition, () => ({
      verifications: new Map(),
      retryAtMs: -Infinity,
      isLogged: false,
    }));
    if (clock.monotonicMs() < search.retryAtMs) return false;
    const failures: string[] = [];
    for (const other of partition.isr.filter((id) => id !== nodeId)) {
      const verification = search.verifications.getOrInsertComputed(other, () => ({
        nodeId: other,
        nextOffset: offset(0),
      }));
      try {
        await verifyReplica(peers, partition, verification);
        return true;
      } catch (reason) {
        failures.push(`node ${other}: ${asError(reason).message}`);
      }
    }
    search.retryAtMs = clock.monotonicMs() + RETRY_MS;
    if (search.isLogged || partition.ended !== undefined) return false;
    search.isLogged = true;
    logger.error(`${partition.name} cannot be repaired until another in-sync replica has all of its records intact`, {
      why: failures.length === 0 ? 'no other replica is in sync' : failures.join('; '),
    });
    return false;
  }
}
