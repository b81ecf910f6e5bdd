import { systemCode } from '@trunkline/kernel';
import { BackupError } from './backup-error.js';
import { forEachLimited } from './for-each-limited.js';
import { rejectConflicts, withLock } from './location-lock.js';
import { DamagedManifest, chunksOf } from './manifest.js';
import type { BackupDependencies, OperationOptions } from './ports.js';
import { MANIFEST_BYTES_MAX, backupIds, chunkKey, listKeys, manifestKey, readManifest } from './repository.js';

export interface PruneOptions extends OperationOptions {
  /** The number of newest backups to keep, whatever their age; at least 1. Default with `olderThanMs`: 1. */
  readonly keep?: number | undefined;
  /** Deletes only backups that are at least this old. Default with `keep`: any age. */
  readonly olderThanMs?: number | undefined;
  /** Reports what would be deleted, and deletes nothing. */
  readonly dryRun?: boolean;
}

export interface PruneResult {
  readonly keptIds: readonly number[];
  readonly deletedIds: readonly number[];
  readonly deletedChunks: number;
}

/** A chunk, or the temporary file that a killed backup has left for one. */
const CHUNK_OR_PART = /^chunk-[0-9a-f]{64}(\.[\w-]{22}\.new)?$/;

/** Deletes the older backups, and the chunks that no kept backup needs. Other objects in the location are left alone. */
export async function pruneBackups(deps: BackupDependencies, options: PruneOptions): Promise<PruneResult> {
  const { keep = 1, olderThanMs = 0, dryRun = false } = options;
  if ((options.keep ?? options.olderThanMs) === undefined) throw new BackupError('prune needs keep or olderThanMs');
  if (!Number.isFinite(olderThanMs) || olderThanMs < 0)
    throw new BackupError(`olderThanMs must be a non-negative number, got ${olderThanMs}`);
  if (!Number.isSafeInteger(keep) || keep < 1) throw new BackupError(`keep must be a positive integer, got ${keep}`);
  const before = await listKeys(deps.store);
  if (backupIds(before).length === 0) throw new BackupError('there is no backup in this location');
  if (dryRun) return (await planPrune(deps, options, before)).result;
  return (
    (await pruneUnderLock(deps, options).catch(ignoreFullVolume)) ?? (await pruneFullVolume(deps, options, before))
  );
}

/** Deletes one object at a time, until there is space for a lock. */
async function pruneFullVolume(
  deps: BackupDependencies,
  options: PruneOptions,
  before: Set<string>,
): Promise<PruneResult> {
  const { result, unused } = await planPrune(deps, options, before);
  for (const key of [...result.deletedIds.map(manifestKey), ...unused]) {
    options.signal?.throwIfAborted();
    await deleteWithoutLock(deps, key, result.keptIds.at(-1)!);
    const rest = await pruneUnderLock(deps, options).catch(ignoreFullVolume);
    if (rest === undefined) continue;
    const deletedIds = [...new Set([...result.deletedIds, ...rest.deletedIds])];
    return { keptIds: rest.keptIds, deletedIds, deletedChunks: unused.indexOf(key) + 1 + rest.deletedChunks };
  }
  return result;
}

/** Space can appear at any time, and a backup may then adopt an unused chunk. So the object is put back if one has started. */
async function deleteWithoutLock(deps: BackupDependencies, key: string, newestId: number): Promise<void> {
  const { store, sha256 } = deps;
  const bytes = await store.get(key, MANIFEST_BYTES_MAX);
  if (bytes === undefined) return;
  await rejectNewBackup(deps, newestId);
  await store.delete(key);
  try {
    await rejectNewBackup(deps, newestId);
  } catch (reason) {
    await store.put(key, bytes, await sha256(bytes)).catch((cause: unknown) => {
      throw new BackupError(`${key} could not be put back, and a new backup may need it; verify that backup`, {
        cause,
      });
    });
    throw reason;
  }
}

/** The manifests are listed after the locks are read, because a backup writes its manifest before it deletes its lock. */
async function rejectNewBackup(deps: BackupDependencies, newestId: number): Promise<void> {
  await rejectConflicts(deps, 'prune', await listKeys(deps.store));
  if (backupIds(await listKeys(deps.store)).at(-1) !== newestId)
    throw new BackupError('a backup has finished in the meantime; run the prune again');
}

function ignoreFullVolume(reason: unknown): undefined {
  if (systemCode(reason) === 'ENOSPC' || systemCode(reason) === 'EDQUOT') return undefined;
  throw reason;
}

function pruneUnderLock(deps: BackupDependencies, options: PruneOptions): Promise<PruneResult> {
  const { onProgress, signal } = options;
  return withLock(deps, 'prune', async ({ keys, assertHeld }) => {
    const { result, unused } = await planPrune(deps, options, keys);
    const total = result.deletedIds.length + unused.length;
    let done = 0;
    const remove = async (key: string): Promise<void> => {
      signal?.throwIfAborted();
      assertHeld();
      await deps.store.delete(key);
      done += 1;
      onProgress?.({ phase: 'deleting', done, total, unit: 'objects' });
    };
    // Manifests go first, so that an interruption leaves no backup without its chunks.
    await forEachLimited(result.deletedIds.map(manifestKey), remove);
    await forEachLimited(unused, remove);
    return result;
  });
}

/** Rejects if a kept backup is unreadable or lacks a chunk, because an older one may then be the only usable one. */
async function planPrune(
  deps: BackupDependencies,
  { keep = 1, olderThanMs }: PruneOptions,
  keys: ReadonlySet<string>,
): Promise<{ readonly result: PruneResult; readonly unused: readonly string[] }> {
  const ids = backupIds(keys);
  const surplus = ids.slice(0, -keep);
  const deletedIds = olderThanMs === undefined ? surplus : await oldPrefix(deps, surplus, olderThanMs);
  const keptIds = ids.slice(deletedIds.length);
  const needed = new Set<string>();
  for (const id of keptIds) {
    for (const key of chunksOf(await readManifest(deps, id)).map(chunkKey)) {
      if (!keys.has(key)) throw new BackupError(`backup ${id} is damaged: ${key} is missing; nothing was deleted`);
      needed.add(key);
    }
  }
  const unused = [...keys].filter((key) => CHUNK_OR_PART.test(key) && !needed.has(key));
  return { result: { keptIds, deletedIds, deletedChunks: unused.length }, unused };
}

/** The backups before the first that is younger than `ageMs`. A damaged one counts as old only if a later one is. */
async function oldPrefix(deps: BackupDependencies, ids: readonly number[], ageMs: number): Promise<readonly number[]> {
  let count = 0;
  for (const [index, id] of ids.entries()) {
    try {
      if (deps.clock.nowMs() - (await readManifest(deps, id)).timestampMs < ageMs) break;
      count = index + 1;
    } catch (reason) {
      if (!(reason instanceof DamagedManifest)) throw reason;
    }
  }
  return ids.slice(0, count);
}
