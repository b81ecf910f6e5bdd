import type { Message } from '@trunkline/bus';
import type { ClusterNode } from '../cluster/node.js';
import { Lifetime, type Simulator } from '../simulator.js';
import { QUEUES } from './ledger.js';

const PARTITIONS = QUEUES.flatMap(({ name, partitions }) =>
  Array.from({ length: partitions }, (_, index) => ({ topic: name, index })),
);
const UNFINISHED = ['delayed', 'waiting', 'running', 'retrying'] as const;
const RETENTION_WAIT_MS = 800;

interface Leader {
  readonly node: ClusterNode;
  readonly epoch: number;
  readonly startOffset: number;
}

/** Looks into the brokers, to aim faults at the queues' leaders and to count what the store has gone through. */
export class QueueMonitor {
  readonly #known = new Map<string, Leader>();

  constructor(
    private readonly sim: Simulator,
    private readonly nodes: readonly ClusterNode[],
  ) {}

  randomLeader(): ClusterNode | undefined {
    const { topic, index } = PARTITIONS[this.sim.random.below(PARTITIONS.length)]!;
    return this.#leaderOf(topic, index)?.node;
  }

  /** Advances time until a queue's leader starts to act on expired segments, and returns that node. */
  async runIntoRetention(topic: string): Promise<ClusterNode | undefined> {
    const node = this.#leaderOf(topic, 0)?.node;
    const log = node?.broker?.components.replicas.partition(topic, 0)?.log;
    const onExpired = log?.onExpired;
    if (log === undefined || onExpired === undefined) return undefined;
    const started = new Promise<ClusterNode | undefined>((resolve) => {
      log.onExpired = (segments) => {
        if (segments.length === 0) return onExpired(segments);
        log.onExpired = onExpired;
        onExpired(segments);
        resolve(node);
      };
    });
    const timeout = this.sim.pause(RETENTION_WAIT_MS * 1000, 'fault timer', new Lifetime()).then(() => undefined);
    return await this.sim.settle('retention', Promise.race([started, timeout]), 2 * RETENTION_WAIT_MS);
  }

  /** Counts the changes since the last call. */
  poll(): void {
    for (const { topic, index } of PARTITIONS) {
      const name = `${topic}-${index}`;
      const [before, leader] = [this.#known.get(name), this.#leaderOf(topic, index)];
      if (leader === undefined) continue;
      this.#known.set(name, leader);
      if (before === undefined) continue;
      if (leader.startOffset > before.startOffset) this.sim.recordFault('queue shortened by retention', name);
      if (leader.node === before.node || leader.epoch <= before.epoch) continue;
      this.sim.recordFault('leader change of a queue', name);
      // The start of the journal is deleted only after a snapshot.
      if (leader.startOffset > 0) this.sim.recordFault('queue loaded from a snapshot', name);
    }
  }

  jobStarted({ channel, partition, offset }: Message): void {
    if (offset < (this.#leaderOf(channel, partition)?.startOffset ?? 0))
      this.sim.recordFault('job started from a copied record', `${channel}/${partition}/${offset}`);
  }

  /** Describes every count of unfinished jobs that is not zero. */
  unfinishedJobs(): string[] {
    return PARTITIONS.flatMap(({ topic, index }) => {
      const queues = this.#leaderOf(topic, index)?.node.broker?.components.jobs.stats().queues;
      const counts = queues?.find((queue) => queue.topic === topic && queue.partition === index)?.counts;
      if (counts === undefined) return [`no broker hosts the jobs of ${topic}-${index}`];
      return UNFINISHED.filter((state) => counts[state] !== 0).map(
        (state) => `${topic}-${index} has ${counts[state]} ${state} jobs`,
      );
    });
  }

  #leaderOf(topic: string, index: number): Leader | undefined {
    const leaders = this.nodes.flatMap((node) => {
      const replica = node.broker?.components.replicas.partition(topic, index);
      return replica?.isLeader ? [{ node, epoch: replica.leaderEpoch, startOffset: replica.log.startOffset }] : [];
    });
    return leaders.toSorted((left, right) => right.epoch - left.epoch)[0];
  }
}
