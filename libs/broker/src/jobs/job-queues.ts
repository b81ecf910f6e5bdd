import type { JobStats } from '@trunkline/job-store';
import { ApiError, type Logger, SerialQueue } from '@trunkline/kernel';
import type { MetadataManager } from '@trunkline/broker-metadata';
import type { Partition } from '../replica/partition.js';
import { RateLimitedLog } from '../core/rate-limited-log.js';
import { QueueLoader, type QueueLoaderServices, mustLeadQueue } from './queue-loader.js';
import { JobMemory } from './job-memory.js';
import type { JobPartition, JobPartitions } from './job-partition.js';
import type { JobPlatform } from './job-services.js';
import { firstQueueOffset } from './load-journal.js';
import { WindowCache } from './record-reader.js';
import { type ReplicaSpaceOptions, replicaSpaces } from './replica-space.js';
import { type UnmarkOptions, unmarkQueue } from './unmark-queue.js';

export interface JobQueuesOptions extends JobPlatform, UnmarkOptions, ReplicaSpaceOptions {
  readonly logger: Logger;
  readonly metadata: Pick<MetadataManager, 'image'>;
  /** trunkline.job.store.max.bytes */
  readonly bytesMax: number;
}

/** The queues that a broker leads. */
export interface JobStoreStats {
  /** A queue that is loading counts with what has been read of it. */
  readonly memoryBytes: number;
  readonly memoryBytesMax: number;
  /** The queues that reject new jobs. */
  readonly fullCount: number;
  /** The queues that are missing from `queues`, because their jobs are not loaded yet. */
  readonly loadingCount: number;
  /** The finished jobs that were forgotten before their time, since the start. */
  readonly evictedCount: number;
  readonly queues: readonly (JobStats & { readonly topic: string; readonly partition: number })[];
}

const QUEUES_NAMED_MAX = 5;

/** Hosts every partition of a queue that this broker leads, whether or not it has workers. */
export class JobQueues implements JobPartitions {
  readonly #hosted = new Map<Partition, QueueLoader>();
  readonly #services: QueueLoaderServices;
  readonly #log: RateLimitedLog;
  readonly #evictionLog: RateLimitedLog;
  #evictedCount = 0;
  #closed: ApiError | undefined;

  constructor(private readonly options: JobQueuesOptions) {
    const { config, clock, random, logger, crc32c, compression, scheduler, replicas } = options;
    this.#log = new RateLimitedLog(logger, clock, 2);
    this.#evictionLog = new RateLimitedLog(logger, clock, 1);
    this.#services = {
      clock,
      random,
      crc32c,
      compression,
      scheduler,
      cache: new WindowCache(),
      memory: new JobMemory(options.bytesMax, (count) => this.#evicted(count)),
      silentMs: config.integer('broker.session.timeout.ms'),
      forcedCopies: new SerialQueue('forced copies of queues', Infinity),
      replicaSpaces: (partition) => replicaSpaces(partition, options),
      unmark: (topic) => unmarkQueue(topic, options),
      fullError: (queue) => this.#fullError(queue),
      onProblem: ({ name }, problem) => this.#log.warn(`queue ${name}: ${problem}`),
      onClosed: ({ partition }) => this.#hosted.delete(partition),
    };
    replicas.onChanged = (partition) => this.#changed(partition);
    for (const partition of replicas.partitions()) this.#changed(partition);
  }

  /** The unfinished jobs of all queues. For a queue that is not loaded yet, every record counts. */
  get backlog(): number {
    let count = 0;
    for (const [partition, { leader, isLoaded }] of this.#hosted)
      count += isLoaded ? leader!.unfinishedCount : partition.log.endOffset - firstQueueOffset(partition);
    return count;
  }

  /** The jobs of the loaded queues, including the finished ones that are kept. */
  get jobCount(): number {
    let count = 0;
    for (const { leader, isLoaded } of this.#hosted.values()) if (isLoaded) count += leader!.jobCount;
    return count;
  }

  find(partition: Partition): JobPartition | Promise<JobPartition> {
    return this.#host(partition).find();
  }

  problems(): readonly string[] {
    const queues = [...this.#hosted.values()].filter(({ problem }) => problem !== undefined);
    const problems = queues.map(({ partition, problem }) => `queue ${partition.name}: ${problem}`);
    const full = this.#fullQueues();
    return full.length > 0 ? [this.#fullMessage(full), ...problems] : problems;
  }

  stats(): JobStoreStats {
    const queues = [...this.#hosted.values()].flatMap(({ partition: { topic, index }, leader, isLoaded }) =>
      isLoaded ? [{ topic, partition: index, ...leader!.stats() }] : [],
    );
    return {
      memoryBytes: this.#services.memory.bytes,
      memoryBytesMax: this.options.bytesMax,
      fullCount: this.#fullQueues().length,
      loadingCount: this.#hosted.size - queues.length,
      evictedCount: this.#evictedCount,
      queues,
    };
  }

  close(): void {
    this.#closed = new ApiError('NOT_LEADER_OR_FOLLOWER', 'the broker is shutting down');
    for (const queue of this.#hosted.values()) queue.close(this.#closed);
  }

  #changed(partition: Partition): void {
    this.#hosted.get(partition)?.verify();
    if (partition.config.isQueue !== true || !partition.isLeader) return;
    try {
      this.#host(partition);
    } catch (reason) {
      if (!(reason instanceof ApiError)) throw reason; // Otherwise the partition is out of service.
    }
  }

  #host(partition: Partition): QueueLoader {
    if (this.#closed !== undefined) throw this.#closed;
    const current = this.#hosted.get(partition);
    if (current?.verify() === true) return current;
    mustLeadQueue(partition);
    const queue = new QueueLoader(partition, this.#services);
    this.#hosted.set(partition, queue);
    return queue;
  }

  #evicted(count: number): void {
    this.#evictedCount += count;
    const limit = `trunkline.job.store.max.bytes (${this.options.bytesMax})`;
    this.#evictionLog.warn(`the job store has reached ${limit}, so its oldest finished jobs are forgotten early`);
  }

  #fullQueues(): QueueLoader[] {
    return [...this.#hosted.values()].filter((queue) => this.#services.memory.rejects(queue));
  }

  #fullMessage(queues: readonly QueueLoader[]): string {
    const names = queues.slice(0, QUEUES_NAMED_MAX).map(({ partition }) => partition.topic);
    const remedy = `work off or purge ${names.join(', ')}, or raise trunkline.job.store.max.bytes (${this.options.bytesMax})`;
    return `the job store of broker ${this.options.config.nodeId} is full, so new jobs are rejected by its largest queues; ${remedy}`;
  }

  #fullError(queue: QueueLoader): ApiError {
    const message = this.#fullMessage([queue]);
    this.#log.warn(message);
    return new ApiError('POLICY_VIOLATION', message);
  }
}
