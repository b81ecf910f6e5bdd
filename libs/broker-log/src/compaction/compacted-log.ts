import type { Offset, Random } from '@trunkline/kernel';
import type { Log, LogConfig } from '../log.js';
import type { LogOptions } from '../log-options.js';
import type { LogReader } from '../partition/log-reader.js';
import type { TailCache } from '../partition/tail-cache.js';
import type { ProducerState } from '../producers/producer-state.js';
import type { SegmentChain } from '../segment/segment-chain.js';
import type { LogTransactions } from '../transactions/log-transactions.js';

/** The public state of a log that compaction reads. */
export interface LogStatus extends Pick<Log, 'startOffset' | 'endOffset' | 'replicatedEnd' | 'isFullyReplicated'> {
  readonly config: LogConfig;
  readonly transactions: LogTransactions;
  readonly recoveryPoint: Offset;
  readonly failed: Error | undefined;
  checkpoint(): Promise<void>;
}

/** The internals of a log that compaction works on. */
export interface CompactedLog {
  readonly options: LogOptions;
  readonly status: LogStatus;
  readonly chain: SegmentChain;
  readonly reader: LogReader;
  readonly tail: TailCache;
  readonly producers: ProducerState;
  /** Whether the log is being truncated or is closed. */
  isStopped(): boolean;
  roll(): void;
  /** Queues a task that excludes sealing, retention and truncation. */
  exclusively<T>(task: () => Promise<T>): Promise<T>;
  /** Like {@link exclusively}, but a disk error in the task fails the log. */
  runMaintenance<T>(task: () => Promise<T>): Promise<T>;
}

/** What one cleaning may use. */
export interface CleaningResources {
  /** The size of the key map. A log with more dirty keys than fit takes several cleanings. */
  readonly keyMapBytes: number;
  /** The size of one read or write. */
  readonly ioBytes: number;
  readonly random: Pick<Random, 'below'>;
  /** Resolves when the cleaning may continue after reading or writing `bytes`, or when `signal` is aborted. */
  pace(bytes: number, signal: AbortSignal): Promise<void>;
}

/** The log or its settings changed in a way that invalidates a cleaning. The segments cleaned so far stay cleaned. */
export class CleaningInterrupted extends Error {
  constructor() {
    super('the log changed while it was being compacted');
    this.name = 'CleaningInterrupted';
  }
}
