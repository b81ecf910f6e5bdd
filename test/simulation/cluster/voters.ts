import { type Admin, KafkaError } from '@trunkline/kafka-client';
import type { SimHost } from '../system/host.js';

type Voter = Parameters<Admin['cluster']['addRaftVoter']>[0];

/** One of three voters may be removed. The remaining two must then both be available. */
const VOTERS_MIN = 3;
const REMOVED_MS_MAX = 3_000;
const RETRY_MS = 200;

/** Removes a voter from the metadata quorum and adds it again, with the requests that an operator's tool sends. */
export class VoterChanges {
  #isInProgress = false;

  constructor(private readonly host: SimHost) {}

  /**
   * Whether a voter is, or may be, removed. The quorum might not survive the loss of another voter's disk meanwhile.
   */
  get isInProgress(): boolean {
    return this.#isInProgress;
  }

  /**
   * Call this only while all voters are active. Resolves when the voter has been added again, however long that takes.
   */
  async replaceOne(): Promise<void> {
    this.#isInProgress = true;
    const { cluster } = this.host.client().admin();
    const voter = await this.#choose(cluster).catch(() => undefined);
    if (voter !== undefined) {
      const { sim } = this.host;
      sim.trace(`removing voter ${voter.nodeId}`);
      // The voter is added again whether the removal was lost, rejected or applied.
      await cluster.removeRaftVoter(voter).catch((reason: unknown) => sim.trace(`voter: ${String(reason)}`));
      await this.host.pause(sim.random.below(REMOVED_MS_MAX));
      while (!(await this.#add(cluster, voter))) await this.host.pause(RETRY_MS);
      sim.trace(`voter ${voter.nodeId} was added again`);
    }
    this.#isInProgress = false;
  }

  async #choose(cluster: Admin['cluster']): Promise<Voter | undefined> {
    const { voters, nodes } = await cluster.describeQuorum();
    const voter = voters[this.host.sim.random.below(voters.length)];
    const listeners = nodes.find(({ nodeId }) => nodeId === voter?.nodeId)?.listeners;
    if (voters.length < VOTERS_MIN || voter?.directoryId === undefined || listeners === undefined) return undefined;
    return { nodeId: voter.nodeId, directoryId: voter.directoryId, listeners };
  }

  async #add(cluster: Admin['cluster'], voter: Voter): Promise<boolean> {
    try {
      await cluster.addRaftVoter(voter);
      return true;
    } catch (reason) {
      this.host.sim.trace(`voter ${voter.nodeId}: ${String(reason)}`);
      return reason instanceof KafkaError && reason.code === 'DUPLICATE_VOTER';
    }
  }
}
