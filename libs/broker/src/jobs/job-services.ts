import type { Clock, Compression, Crc32c, Random, SerialQueue } from '@trunkline/kernel';
import type { Partition } from '../replica/partition.js';
import type { Scheduler } from '../server/scheduler.js';
import type { JobMemory } from './job-memory.js';
import type { WindowCache } from './record-reader.js';
import type { ReplicaSpace } from './replica-space.js';

export interface JobPlatform {
  readonly clock: Clock;
  readonly random: Random;
  readonly crc32c: Crc32c;
  readonly compression: Compression;
  readonly scheduler: Pick<Scheduler, 'run'>;
}

/** What the queues of a broker share. */
export interface JobServices extends JobPlatform {
  readonly cache: WindowCache;
  readonly memory: JobMemory;
  /** A leader that no follower has fetched from for this long may have been replaced. */
  readonly silentMs: number;
  /** Queues take turns to copy their overdue segments, so that they do not count on the same free space. One task each. */
  readonly forcedCopies: SerialQueue;
  readonly replicaSpaces: (partition: Partition) => Promise<readonly ReplicaSpace[]>;
  /** Removes a topic's mark, and resolves once this broker has applied that. */
  readonly unmark: (topic: string) => Promise<void>;
  readonly onProblem: (partition: Partition, problem: string) => void;
}
