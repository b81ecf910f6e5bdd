import type {
  JobMachine,
  JobSettlement,
  MachineJob,
  MachineLease,
  MachineReport,
  Now,
  OutputAdmission,
} from '@trunkline/job-store';
import type { ApiError } from '@trunkline/kernel';
import type { Partition } from '../replica/partition.js';
import type { StoredRecord } from './stored-record.js';
import type { ResolvedReport } from './stored-values.js';

export { JOB_STORE_CONFIG } from '@trunkline/broker-metadata';

/** The queues that this broker leads: `components.jobs`. */
export interface JobPartitions {
  /**
   * Returns the jobs of a partition, and loads them if necessary. Throws or rejects with an ApiError: those of
   * `Partition.mustLead`, INVALID_TOPIC_EXCEPTION if the topic is not a queue of the store, and KAFKA_STORAGE_ERROR if
   * its journal cannot be read.
   */
  find(partition: Partition): JobPartition | Promise<JobPartition>;
}

/**
 * The jobs of one partition, during one leader epoch. After its end, every method throws or rejects with the reason.
 *
 * A handler calls `run`, starts to read the records that it needs, awaits `committed`, and responds. Lookups wait for
 * the commit too, because the state includes records and changes that a leader change could still undo.
 */
export interface JobPartition {
  readonly partition: Partition;

  /**
   * Indexes the records that were appended before the call, advances the machine, runs `operation`, and appends the
   * changes to the journal. It is synchronous unless indexing has fallen behind. Operations run in call order. Also
   * throws NOT_ENOUGH_REPLICAS, before anything is changed.
   */
  run<T>(operation: (jobs: JobOperations, now: Now) => T): T | Promise<T>;

  /**
   * Resolves when the outcome of every `run` so far is committed. Returns undefined if it is. It has no deadline.
   * Rejects with NOT_ENOUGH_REPLICAS_AFTER_APPEND, or with the reason of the end; the changes may then still commit.
   */
  committed(): Promise<void> | undefined;

  /**
   * Reads the records behind `payload` handles, in the given order. Each has its original offset and timestamp. Handles
   * stay readable for a while after `run` has returned them, but not indefinitely. A record that is unreadable is
   * undefined, and shows in health. The bytes are shared, and must not be modified.
   */
  readRecords(handles: readonly number[]): (StoredRecord | undefined)[] | Promise<(StoredRecord | undefined)[]>;

  /**
   * Reads a job's notes, result and items of output. Resolves with undefined if retention has deleted one since `run`
   * returned its handle, and rejects with KAFKA_STORAGE_ERROR if one is unreadable.
   */
  readReport(report: Pick<MachineReport, 'job' | 'outputs'>): Promise<ResolvedReport | undefined>;

  /** The jobs with their offloaded progress and errors. What is unreadable is left out, and shows in health. */
  readNotes(jobs: readonly HostedJob[]): Promise<HostedJob[]>;

  /** The values of handles, such as those of offloaded checkpoints. One that is unreadable is undefined. */
  readByHandle(handles: readonly number[]): Promise<ReadonlyMap<number, Uint8Array | undefined>>;

  /** The stack trace of each job. It is undefined if the job has none, or if it is unreadable, which shows in health. */
  readStacks(jobs: readonly HostedJob[]): Promise<(string | undefined)[]>;

  /**
   * Runs `slice` until it changes fewer than `countMax` jobs, and resolves with their total. Other operations run between
   * the slices. Await `committed` afterwards.
   */
  inSlices(slice: (jobs: JobOperations, now: Now, countMax: number) => number): Promise<number>;

  /** Notifies `watcher` until {@link unwatch} or the end. */
  watch(watcher: JobWatcher): void;
  unwatch(watcher: JobWatcher): void;

  /**
   * Turns the topic into a plain one if it was created as a queue and this partition is untouched, and resolves with true
   * once this broker's metadata shows that. Operations wait meanwhile. Partition 0 decides for the topic, so call it only there.
   * `isPossible` replaces that condition.
   */
  disown(isPossible?: (jobs: JobOperations) => boolean): Promise<boolean>;
}

type UnchangedOperation =
  | 'isUntouched'
  | 'touch'
  | 'unfinishedCount'
  | 'nextOffset'
  | 'hasAvailable'
  | 'hasSuccessor'
  | 'claim'
  | 'renew'
  | 'undoClaim'
  | 'expireLeases'
  | 'progress'
  | 'mark'
  | 'adopt'
  | 'lookup'
  | 'at'
  | 'list'
  | 'stats'
  | 'counts'
  | 'change'
  | 'setRetention'
  | 'checkpoint'
  | 'admission'
  | 'keyTimes'
  | 'purge'
  | 'eraseJobs'
  | 'clean'
  | 'tenant'
  | 'listTenants'
  | 'changeTenant'
  | 'setTenantDefaults'
  | 'set'
  | 'listSets'
  | 'cancelSet'
  | 'report'
  | 'watch'
  | 'updates'
  | 'watchUpdates';

/** The operations of `JobMachine` that requests use. They are valid only inside {@link JobPartition.run}. */
export interface JobOperations extends Pick<JobMachine, UnchangedOperation> {
  /** Copies the result, into the journal or into a record of its own. A stack trace always gets a record. */
  settle(settlement: JobSettlement, now: Now): boolean;
  /** Copies the items likewise. */
  emit(token: number, index: number, items: readonly Uint8Array[]): OutputAdmission;
}

/** Its `payload` is a handle for {@link JobPartition.readRecords}. */
export type LeasedJob = MachineLease;

/** Its `payload` is a handle for {@link JobPartition.readRecords}, and its `result` is for {@link JobPartition.readReport}. */
export type HostedJob = MachineJob;

/**
 * Observes a partition. The calls are synchronous and come after the changes were appended, so a watcher may call
 * `run`. They precede the commit: await `committed` before you report them to a client.
 */
export interface JobWatcher {
  /**
   * A job may have become startable. For a new record this is called inside its append, so a lease that the watcher
   * grants immediately shares the record's sync and replication. It is not called for the changes that `run` makes
   * during such a call.
   */
  available?(): void;
  /** A tracked job has finished. */
  finished?(job: HostedJob): void;
  /** The job of this lease was cancelled or replaced. */
  revoked?(worker: string, token: number): void;
  /** The leadership has ended, or the topic was deleted or disowned. This is the last call. */
  ended?(reason: ApiError): void;
}
