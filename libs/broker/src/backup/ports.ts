import type { Clock, Compression, Crc32c, Disk, Random, Uuid } from '@trunkline/kernel';

/** The range of one log in a {@link Cut}. */
export interface LogRange {
  readonly topic: string;
  readonly topicId: Uuid;
  readonly partition: number;
  readonly startOffset: number;
  readonly endOffset: number;
  readonly sizeBytes: number;
  /** The topic's `segment.bytes`. */
  readonly segmentBytes: number;
  /** Changes whenever the log may have been compacted or replaced since an earlier cut. Default: the session's id. */
  readonly sourceId?: string;
}

/** A broker's metadata and the ranges of all its logs at one instant. */
export interface Cut {
  readonly backupSessionId: Uuid;
  readonly clusterId: string;
  readonly nodeId: number;
  readonly timestampMs: number;
  readonly metadataEndOffset: number;
  /** A metadata snapshot. */
  readonly metadata: Uint8Array;
  readonly logs: readonly LogRange[];
}

export interface ReadRequest {
  readonly backupSessionId: Uuid;
  readonly topicId: Uuid;
  readonly partition: number;
  readonly fromOffset: number;
  readonly untilOffset: number;
  readonly maxBytes: number;
}

/** The broker that is backed up. Its errors are ApiErrors, as in the responses to BackupCut and BackupRead. */
export interface BackupSource {
  cut(backupSessionId: Uuid): Promise<Cut>;
  read(request: ReadRequest): Promise<Uint8Array>;
}

/** A flat space of objects that holds the backups of one broker or cluster: `folder()` or `s3()` of `trunkline/claims`. */
export interface BackupStore {
  /** Replaces the object atomically, and resolves once it is durable. `sha256` is in hexadecimal. */
  put(key: string, bytes: Uint8Array, sha256: string): Promise<void>;
  /** Resolves with the first `maxBytes` bytes, or with undefined if the key does not exist. */
  get(key: string, maxBytes: number): Promise<Uint8Array | undefined>;
  delete(key: string): Promise<void>;
  /** Resolves with up to `limit` keys that follow `after`, in ascending order. */
  list(limit: number, after?: string): Promise<readonly string[]>;
}

export interface BackupDependencies {
  readonly store: BackupStore;
  readonly disk: Disk;
  readonly clock: Clock;
  readonly random: Random;
  readonly crc32c: Crc32c;
  readonly compression: Compression;
  /** Returns the hash in hexadecimal. */
  readonly sha256: (bytes: Uint8Array) => Promise<string>;
}

/** The progress of one phase. The total of `copying` is an estimate. */
export interface BackupProgress {
  readonly phase: 'copying' | 'verifying' | 'restoring' | 'deleting';
  readonly done: number;
  readonly total: number;
  readonly unit: 'bytes' | 'objects';
}

/** The options of every operation on backups. */
export interface OperationOptions {
  readonly onProgress?: (progress: BackupProgress) => void;
  readonly signal?: AbortSignal;
}
