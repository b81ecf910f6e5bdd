import type { ChannelSpec, JobStore, QueueStats, EngineQueue } from '@trunkline/bus/engine';
import { type Cluster, JobClient, JobPartitionClient } from '@trunkline/kafka-client';
import { workersGroup } from '@trunkline/kernel';
import type { Channels } from '../channels.js';
import type { KafkaSettings } from '../options.js';
import type { Publisher } from '../publisher.js';
import { KafkaQueueMoves } from './queue-moves.js';
import { AdmissionReader } from './admission-reader.js';
import { disownDrained } from './disown-drained.js';
import { KafkaQueue } from './kafka-queue.js';
import type { KafkaWorker } from './kafka-worker.js';
import { isPlainTopic, rethrow } from './store-errors.js';

/** The job store of Trunkline's broker. See docs/internals/job-store-protocol.md. */
export class KafkaJobStore implements JobStore {
  readonly moves: KafkaQueueMoves;
  readonly #client: JobClient;
  readonly #workers = new Set<KafkaWorker>();
  /** The queues that were opened in this tick. */
  #opening: { readonly specs: ChannelSpec[]; readonly ensured: Promise<void> } | undefined;

  constructor(
    private readonly cluster: Cluster,
    private readonly settings: KafkaSettings,
    private readonly channels: Channels,
    private readonly publisher: Publisher,
  ) {
    const { sessionTimeoutMs, requestTimeoutMs, jobStore } = settings;
    this.#client = new JobClient(cluster, { leaseMs: sessionTimeoutMs, timeoutMs: requestTimeoutMs });
    publisher.admissions = new AdmissionReader(this.#client);
    this.moves = new KafkaQueueMoves(this.#client, channels.admin, jobStore);
  }

  async open(spec: ChannelSpec): Promise<EngineQueue | undefined> {
    if (spec.flush === 'os') this.publisher.markOs(spec.channel);
    if (this.moves.takesQueues) await this.#ensure(spec).catch(rethrow);
    const queue = await this.find(spec.channel);
    if (queue !== undefined) this.channels.markQueue(spec);
    return queue;
  }

  async find(channel: string): Promise<EngineQueue | undefined> {
    return (await this.#exists(channel)) ? await this.#probe(channel) : undefined;
  }

  async disown(channel: string): Promise<boolean> {
    if (!(await this.#exists(channel))) return true;
    try {
      const first = new JobPartitionClient(this.#client, channel, 0);
      if (!(await first.disown())) return false;
      if (first.partitionCount === 1 && this.settings.partitions !== 1) this.#warnOnePartition(channel);
    } catch (reason) {
      if (!isPlainTopic(reason)) rethrow(reason);
    }
    this.channels.markPlain(channel);
    return true;
  }

  async disownDrained(channel: string): Promise<'workers' | 'jobs' | undefined> {
    try {
      const obstacle = await disownDrained(this.cluster, this.channels.admin, await this.#partitionsOf(channel));
      if (obstacle !== undefined) return obstacle;
    } catch (reason) {
      if (!isPlainTopic(reason)) rethrow(reason);
    }
    this.channels.markPlain(channel);
    return undefined;
  }

  async skipBacklog(channel: string): Promise<number | undefined> {
    try {
      const partitions = await this.#partitionsOf(channel);
      const ends = await Promise.all(partitions.map((partition) => partition.backlogEnd()));
      // Skipping up to offset 0 drops no job, but keeps a later start from skipping the jobs that are sent from now on.
      if (ends.includes(undefined)) return await partitions[0]!.skipBacklog(0);
      const counts = await Promise.all(partitions.map((partition, at) => partition.skipBacklog(ends[at]!)));
      return counts.reduce((sum, count) => sum + count, 0);
    } catch (reason) {
      return isPlainTopic(reason) ? undefined : rethrow(reason);
    }
  }

  /** Resolves with undefined unless the group is that of the workers of a queue of the store. */
  async countWorkers(channel: string, group: string): Promise<number | undefined> {
    return (await this.#statsOf(channel, group))?.workers;
  }

  /** The unfinished jobs that are not delayed. Resolves with undefined like {@link countWorkers}. */
  async lag(channel: string, group: string): Promise<number | undefined> {
    const counts = (await this.#statsOf(channel, group))?.counts;
    return counts && counts.waiting + counts.running + counts.retrying;
  }

  async closeWorkers(): Promise<void> {
    await Promise.all([...this.#workers].map((worker) => worker.close()));
  }

  close(): void {
    this.#client.close();
  }

  /**
   * Creates the queues that are opened in one event-loop tick with one request. If that is rejected, each queue is
   * tried alone, so that it gets its own outcome.
   */
  async #ensure(spec: ChannelSpec): Promise<void> {
    if (this.#opening === undefined) {
      const specs: ChannelSpec[] = [];
      const ensured = Promise.resolve().then(() => {
        this.#opening = undefined;
        return this.channels.ensureQueues(specs);
      });
      this.#opening = { specs, ensured };
    }
    const { specs, ensured } = this.#opening;
    specs.push(spec);
    try {
      await ensured;
    } catch (reason) {
      if (specs.length === 1 || Reflect.get(reason as Error, 'retriable') === true) throw reason;
      await this.channels.ensureQueues([spec]);
    }
  }

  /**
   * Only warns, because adding partitions here would reorder keys: a sender's next job may be in flight to partition 0.
   */
  #warnOnePartition(channel: string): void {
    this.cluster.ports.logger.warn(
      `queue ${channel} has one partition, because a sender created it for the job store, so only one worker can own it; ` +
        "declare it with sharing: 'partitions', and add partitions while it is empty and nothing is sent",
    );
  }

  async #statsOf(channel: string, group: string): Promise<QueueStats | undefined> {
    return group === workersGroup(channel) ? await (await this.find(channel))?.stats() : undefined;
  }

  async #partitionsOf(channel: string): Promise<JobPartitionClient[]> {
    const first = new JobPartitionClient(this.#client, channel, 0);
    await first.probe();
    return Array.from({ length: first.partitionCount }, (_, at) => new JobPartitionClient(this.#client, channel, at));
  }

  async #exists(channel: string): Promise<boolean> {
    return (await this.cluster.topic(channel).catch(rethrow)) !== undefined;
  }

  async #probe(channel: string): Promise<EngineQueue | undefined> {
    try {
      await new JobPartitionClient(this.#client, channel, 0).probe();
    } catch (reason) {
      if (!isPlainTopic(reason)) rethrow(reason);
      this.channels.markPlain(channel);
      return undefined;
    }
    this.publisher.markQueue(channel);
    this.channels.markVerified(channel);
    return new KafkaQueue(this.#client, channel, this.#workers, this.settings.leaseMs);
  }
}
