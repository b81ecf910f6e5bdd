import type {
  JobChange,
  JobClaim,
  JobInfo,
  JobLease,
  JobQuery,
  JobRenewal,
  JobRetention,
  JobSettlement,
  JobStats,
  Now,
  LeasedState,
} from '@trunkline/jobs';
import type { ApiError } from '@trunkline/kernel';
import type { Partition } from '../replica/partition.js';
import type { StoredRecord } from './stored-record.js';

export { JOB_STORE_CONFIG } from '@trunkline/metadata';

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

  /** Returns the bytes of a job's `result`. Rejects with KAFKA_STORAGE_ERROR if they are unreadable. */
  readResult(result: Uint8Array | number): Uint8Array | Promise<Uint8Array>;

  /**
   * Cancels the waiting and retrying jobs that were appended before the call, and resolves with their number. Await
   * `committed` afterwards. A backlog is purged in slices, between which other operations run.
   */
  purge(includesDelayed: boolean): Promise<number>;

  /** Notifies `watcher` until {@link unwatch} or the end. */
  watch(watcher: JobWatcher): void;
  unwatch(watcher: JobWatcher): void;

  /**
   * Turns the topic into a plain one if it was created as a queue and this partition is untouched, and resolves with true
   * once this broker's metadata shows that. Operations wait meanwhile. Partition 0 decides for the topic, so call it only there.
   */
  disown(): Promise<boolean>;
}

/** The operations of `JobMachine` that requests use. They are valid only inside {@link JobPartition.run}. */
export interface JobOperations {
  readonly isUntouched: boolean;
  hasAvailable(kinds?: readonly string[]): boolean;
  claim(claim: JobClaim, now: Now): readonly LeasedJob[];
  /** Copies the result, into the journal or into a record of its own. */
  settle(settlement: JobSettlement, now: Now): boolean;
  renew(tokens: readonly number[], now: Now): JobRenewal;
  undoClaim(worker: string, number: number, now: Now): void;
  expireLeases(matches: (worker: string, isKeyed: boolean) => boolean, now: Now): void;
  progress(token: number, json: string): void;
  mark(token: number, state: LeasedState, now: Now): boolean;
  adopt(token: number, id: string): boolean;
  lookup(id: string): HostedJob | undefined;
  at(offset: number): HostedJob | undefined;
  list(query: JobQuery): { readonly jobs: readonly HostedJob[]; readonly hasMore: boolean };
  stats(now: Now): JobStats;
  change(id: string, change: JobChange, now: Now): boolean;
  setRetention(retention: JobRetention): void;
}

export interface LeasedJob extends JobLease {
  readonly offset: number;
  /** A handle for {@link JobPartition.readRecords}. */
  readonly payload: number;
  /** The size of its key and value. */
  readonly bytes: number;
}

export interface HostedJob extends JobInfo {
  /** A handle for {@link JobPartition.readRecords}, unless the record has been freed. */
  readonly payload: number | undefined;
  /** For {@link JobPartition.readResult}. */
  readonly result: Uint8Array | number | undefined;
}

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
