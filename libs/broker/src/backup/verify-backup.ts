import { type MetadataRecord, decodeSnapshot } from '@trunkline/broker-metadata';
import type { RecordBatch } from '@trunkline/kafka-records';
import { BackupError } from './backup-error.js';
import { forEachLimited } from './for-each-limited.js';
import { verifiedBatches } from './log-copy.js';
import { type BackupSummary, type Manifest, type StoredLog, bytesOf, summaryOf } from './manifest.js';
import type { BackupDependencies, OperationOptions } from './ports.js';
import { backupIds, listKeys, readChunk, readManifest } from './repository.js';

export interface VerifyOptions extends OperationOptions {
  /** Default: the newest backup. */
  readonly id?: number | undefined;
}

/** A backup whose chunks have all been verified. */
export interface VerifiedBackup {
  readonly summary: BackupSummary;
  readonly manifest: Manifest;
  readonly records: readonly MetadataRecord[];
  /** The timestamp of the oldest batch of each topic that has any. */
  readonly oldestMs: ReadonlyMap<string, number>;
}

/** Lists the backups, oldest first. One whose manifest cannot be read has only its id and the error. */
export async function listBackups(
  deps: BackupDependencies,
): Promise<readonly (BackupSummary | { readonly id: number; readonly error: string })[]> {
  const backups = [];
  for (const id of backupIds(await listKeys(deps.store))) {
    try {
      backups.push(summaryOf(id, await readManifest(deps, id)));
    } catch (reason) {
      if (!(reason instanceof BackupError)) throw reason;
      backups.push({ id, error: reason.message });
    }
  }
  return backups;
}

/** Reads an entire backup. Rejects with a {@link BackupError} if any part is missing or damaged. */
export async function verifyBackup(deps: BackupDependencies, options: VerifyOptions = {}): Promise<VerifiedBackup> {
  const id = options.id ?? backupIds(await listKeys(deps.store)).at(-1);
  if (id === undefined) throw new BackupError('there is no backup in this location');
  const manifest = await readManifest(deps, id);
  const records = decodeSnapshot(await readChunk(deps, manifest.metadata, 'the metadata'), deps.crc32c);
  const onChunk = progressOf('verifying', manifest, options);
  const oldestMs = new Map<string, number>();
  await forEachLimited(manifest.logs, (log) =>
    readLog(deps, log, async (batches, bytes) => {
      for (const { maxTimestamp } of batches) {
        const isOldest = maxTimestamp >= 0 && maxTimestamp < (oldestMs.get(log.topic) ?? Infinity);
        if (isOldest) oldestMs.set(log.topic, maxTimestamp);
      }
      onChunk(bytes);
    }),
  );
  return { summary: summaryOf(id, manifest), manifest, records, oldestMs };
}

/** Passes the verified batches of each chunk to `consume`, from the batch that contains the log's start offset. */
export async function readLog(
  deps: BackupDependencies,
  log: StoredLog,
  consume: (batches: readonly RecordBatch[], chunkBytes: number) => Promise<void>,
): Promise<void> {
  const name = `${log.topic}-${log.partition}`;
  let next = log.startOffset;
  const gap = (): Error => new BackupError(`the backup is damaged: the records of ${name} break off at offset ${next}`);
  for (const [index, chunk] of log.chunks.entries()) {
    const all = verifiedBatches(await readChunk(deps, chunk, `records of ${name}`), deps.crc32c, log);
    const batches = all.filter(({ nextOffset }) => nextOffset > log.startOffset);
    const first = batches[0]?.baseOffset ?? Infinity;
    if (index === 0 ? first > next : first !== next) throw gap();
    next = batches.at(-1)!.nextOffset;
    await consume(batches, chunk.bytes);
  }
  if (next !== log.endOffset) throw gap();
}

/** Returns a function to call after each chunk. It throws once the operation has been aborted. */
export function progressOf(
  phase: 'verifying' | 'restoring',
  { logs }: Manifest,
  { onProgress, signal }: OperationOptions,
): (chunkBytes: number) => void {
  const total = bytesOf(logs.flatMap(({ chunks }) => chunks));
  let done = 0;
  return (chunkBytes) => {
    signal?.throwIfAborted();
    done += chunkBytes;
    onProgress?.({ phase, done, total, unit: 'bytes' });
  };
}
