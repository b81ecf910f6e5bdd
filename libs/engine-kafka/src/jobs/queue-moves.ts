import type { MoveStage, PartitionRange, QueueMoves } from '@trunkline/bus/engine';
import { type Admin, type JobClient, JobPartitionClient, KafkaError } from '@trunkline/kafka-client';
import { unfinishedRanges } from '../group-stats.js';
import { rethrow } from './store-errors.js';

/** Moves plain topics into the job store of Trunkline's broker. See docs/internals/job-store-broker.md#moves. */
export class KafkaQueueMoves implements QueueMoves {
  constructor(
    private readonly client: JobClient,
    private readonly admin: Admin,
    readonly takesQueues: boolean,
  ) {}

  stageOf(channel: string): Promise<MoveStage> {
    return this.#call(channel, 'log', (partition) => partition.stage());
  }

  hold(channel: string, holder: string, ms: number): Promise<boolean> {
    return this.#call(channel, false, (partition) => partition.hold(holder, ms));
  }

  release(channel: string, holder: string): Promise<void> {
    return this.#call(channel, undefined, (partition) => partition.release(holder));
  }

  take(channel: string, holder: string): Promise<boolean> {
    return this.#call(channel, false, (partition) => partition.take(holder));
  }

  finish(channel: string): Promise<void> {
    return this.#call(channel, undefined, (partition) => partition.finish());
  }

  unfinished(log: string, group: string): Promise<readonly PartitionRange[]> {
    return unfinishedRanges(this.client.cluster, this.admin, log, group).catch(rethrow);
  }

  async #call<T>(channel: string, ifMissing: T, call: (partition: JobPartitionClient) => Promise<T>): Promise<T> {
    const { cluster } = this.client;
    try {
      if ((await cluster.topic(channel)) === undefined) return ifMissing;
      return await call(new JobPartitionClient(this.client, channel, 0));
    } catch (reason) {
      const isUnknown = reason instanceof KafkaError && reason.is('UNKNOWN_TOPIC_OR_PARTITION');
      return isUnknown && !cluster.image.topics.has(channel) ? ifMissing : rethrow(reason);
    }
  }
}
