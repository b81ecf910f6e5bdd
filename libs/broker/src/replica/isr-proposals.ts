import { type Clock, type NodeId, nodeId, type Timer, type Uuid } from '@trunkline/kernel';
import { AlterPartition, errorName } from '@trunkline/kafka-protocol';
import type { ControllerChannel } from '../peers/controller-channel.js';
import type { PeerResponse } from '../peers/peers.js';
import type { IsrOutcome, IsrProposal } from './leader-replication.js';
import type { IsrProposer } from './partition-types.js';

export interface IsrProposalsOptions {
  readonly nodeId: NodeId;
  readonly clock: Clock;
  readonly controller: ControllerChannel;
  /** This broker's epoch. */
  readonly brokerEpoch: () => bigint;
}

/** The limit on proposals per request. The rest go into the next one. */
const PROPOSALS_MAX = 1000;
/** After this timeout, all proposals are sent again. */
const REQUEST_TIMEOUT_MS = 5000;
/** The delay after a request that left proposals unsettled. */
const RETRY_MS = 50;

type AlterPartitionResponse = PeerResponse<typeof AlterPartition>;

/**
 * Sends ISR proposals to the controller (AlterPartition, KIP-497), batched, with one request in flight. A proposal that
 * a response does not settle is sent again in its then current form.
 */
export class IsrProposals {
  readonly #waiting = new Set<IsrProposer>();
  #isInFlight = false;
  #retryTimer: Timer | undefined;
  #closed = false;

  constructor(private readonly options: IsrProposalsOptions) {}

  /** Queues a partition's proposal. It may be queued already. */
  add(partition: IsrProposer): void {
    this.#waiting.add(partition);
    if (!this.#isInFlight && this.#retryTimer === undefined && !this.#closed) this.#begin();
  }

  close(): void {
    this.#closed = true;
    this.#retryTimer?.cancel();
  }

  /** Proposals from the same tick are sent in one request. */
  #begin(): void {
    this.#isInFlight = true;
    queueMicrotask(() => void this.#request());
  }

  async #request(): Promise<void> {
    const sent = this.#take();
    const settled = sent.size === 0 || (await this.#send(sent));
    this.#isInFlight = false;
    if (this.#closed) return;
    if (!settled) this.#wait();
    else if (this.#waiting.size > 0) this.#begin();
  }

  #take(): Map<IsrProposer, IsrProposal> {
    const taken = new Map<IsrProposer, IsrProposal>();
    for (const partition of this.#waiting) {
      if (taken.size === PROPOSALS_MAX) break;
      this.#waiting.delete(partition);
      const proposal = partition.takeProposal();
      if (proposal !== undefined) taken.set(partition, proposal);
    }
    return taken;
  }

  /** Returns whether the controller responded for every proposal. */
  async #send(sent: ReadonlyMap<IsrProposer, IsrProposal>): Promise<boolean> {
    const { controller, nodeId: brokerId, brokerEpoch } = this.options;
    const request = { brokerId, brokerEpoch: brokerEpoch(), topics: topicsOf(sent) };
    let response: AlterPartitionResponse | undefined;
    try {
      response = await controller.request(AlterPartition, request, REQUEST_TIMEOUT_MS);
    } catch {
      response = undefined; // It may or may not have been applied. The epochs make a retry harmless.
    }
    const topLevelError = response === undefined ? 'REQUEST_TIMED_OUT' : errorName(response.errorCode);
    const outcomes = topLevelError === 'NONE' ? outcomesOf(response!) : new Map<string, IsrOutcome>();
    const left: IsrOutcome = {
      kind: 'refused',
      error: topLevelError === 'NONE' ? 'UNKNOWN_SERVER_ERROR' : topLevelError,
    };
    let isSettled = true;
    for (const [partition, proposal] of sent) {
      const outcome = outcomes.get(keyOf(partition.topicId, partition.index));
      if (outcome === undefined) isSettled = false;
      partition.settleProposal(proposal, outcome ?? left);
    }
    return isSettled;
  }

  #wait(): void {
    this.#retryTimer = this.options.clock.after(RETRY_MS, () => {
      this.#retryTimer = undefined;
      if (this.#waiting.size > 0 && !this.#closed) this.#begin();
    });
  }
}

function topicsOf(sent: ReadonlyMap<IsrProposer, IsrProposal>) {
  const topics = new Map<Uuid, { topicId: Uuid; partitions: ReturnType<typeof partitionOf>[] }>();
  for (const [partition, proposal] of sent) {
    const { topicId } = partition;
    const topic = topics.getOrInsert(topicId, { topicId, partitions: [] });
    topic.partitions.push(partitionOf(partition.index, proposal));
  }
  return [...topics.values()];
}

function partitionOf(partitionIndex: number, { leaderEpoch, partitionEpoch, isr }: IsrProposal) {
  return { partitionIndex, leaderEpoch, partitionEpoch, newIsrWithEpochs: isr };
}

function outcomesOf({ topics }: AlterPartitionResponse): Map<string, IsrOutcome> {
  const outcomes = new Map<string, IsrOutcome>();
  for (const { topicId, partitions } of topics) {
    for (const { partitionIndex, errorCode: code, leaderEpoch, partitionEpoch, isr } of partitions) {
      const key = keyOf(topicId, partitionIndex);
      if (code !== 0) outcomes.set(key, { kind: 'refused', error: errorName(code) });
      else outcomes.set(key, { kind: 'state', leaderEpoch, partitionEpoch, isr: isr.map(nodeId) });
    }
  }
  return outcomes;
}

function keyOf(topicId: Uuid, index: number): string {
  return `${topicId} ${index}`;
}
