import { webcrypto } from 'node:crypto';
import {
  type BackupOptions,
  type BackupResult,
  type BackupSource,
  type BackupStore,
  type BackupSummary,
  type PruneOptions,
  type PruneResult,
  type RestoreOptions,
  loadBackups,
} from '@trunkline/broker';
import { NodeDisk, compression, crc32c, nodeClock, nodeRandom, offlineDisk } from '@trunkline/platform';

/**
 * The backups of one broker in a folder or S3. Its methods reject with an error named `BackupError`, or with the error
 * of the store.
 *
 * @example
 * const backups = new Backups(folder('/mnt/backups'));
 * await backups.create(engine);
 * await backups.prune({ keep: 24 });
 */
export class Backups {
  readonly #deps;

  constructor(store: BackupStore) {
    this.#deps = { store, disk: new NodeDisk(), clock: nodeClock, random: nodeRandom, crc32c, compression, sha256 };
  }

  /** Copies a started embedded engine or broker while it keeps serving. Only data that the store lacks is copied. */
  async create(broker: BackupTarget, options: BackupOptions = {}): Promise<BackupResult> {
    const { createBackup } = await loadBackups();
    const ended = new AbortController();
    try {
      return await createBackup(this.#deps, broker.backupSource(ended.signal), options);
    } finally {
      ended.abort();
    }
  }

  /** Oldest first. A backup whose manifest cannot be read has only its id and the error. */
  async list(): Promise<readonly (BackupSummary | { readonly id: number; readonly error: string })[]> {
    return (await loadBackups()).listBackups(this.#deps);
  }

  /** Reads a backup, by default the newest, and rejects if any part is missing or damaged. */
  async verify(options: Omit<RestoreOptions, 'dataDir' | 'dryRun' | 'keepExpired'> = {}): Promise<BackupSummary> {
    return (await (await loadBackups()).verifyBackup(this.#deps, options)).summary;
  }

  /**
   * Verifies a backup, by default the newest, and writes it to a new or empty data directory. `expiredTopics` have
   * records that retention deletes minutes after the broker's start, unless `keepExpired` is set.
   */
  async restore(options: RestoreOptions): Promise<BackupSummary & { readonly expiredTopics: readonly string[] }> {
    const disk = offlineDisk([options.dataDir], (message) => process.emitWarning(message));
    return (await loadBackups()).restoreBackup({ ...this.#deps, disk }, options);
  }

  /** Deletes the oldest backups, and the data that only they needed. The newest backup always stays. */
  async prune(options: PruneOptions): Promise<PruneResult> {
    return (await loadBackups()).pruneBackups(this.#deps, options);
  }
}

/** A broker that can be backed up. */
export interface BackupTarget {
  /** For {@link Backups}. `ended` is aborted when the backup has ended. */
  backupSource(ended: AbortSignal): BackupSource;
}

/** Hashes in the thread pool, so that a backup does not block the application that hosts the broker. */
async function sha256(bytes: Uint8Array): Promise<string> {
  return Buffer.from(await webcrypto.subtle.digest('SHA-256', bytes as Uint8Array<ArrayBuffer>)).toString('hex');
}
