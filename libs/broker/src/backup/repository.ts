import { systemCode } from '@trunkline/kernel';
import { BackupError } from './backup-error.js';
import { type Chunk, DamagedManifest, type Manifest, decodeManifest, encodeManifest } from './manifest.js';
import type { BackupDependencies, BackupStore } from './ports.js';

const MANIFEST_KEY = /^backup-(\d{10})$/;
/** No chunk is as large. */
export const MANIFEST_BYTES_MAX = 500 * 1024 * 1024;
const PAGE_KEYS_MAX = 100_000;

export const CHUNK_PREFIX = 'chunk-';

export function chunkKey({ sha256 }: Chunk): string {
  return `${CHUNK_PREFIX}${sha256}`;
}

export function manifestKey(id: number): string {
  return `backup-${String(id).padStart(10, '0')}`;
}

/** The ids of the backups among `keys`, oldest first. */
export function backupIds(keys: Iterable<string>): readonly number[] {
  const ids = [...keys].flatMap((key) => MANIFEST_KEY.exec(key)?.[1] ?? []).map(Number);
  return ids.toSorted((left, right) => left - right);
}

/** Lists a location. A folder that does not exist is empty. */
export async function listKeys(store: BackupStore): Promise<Set<string>> {
  const keys = new Set<string>();
  for (let after: string | undefined; ;) {
    const page: readonly string[] = await store.list(PAGE_KEYS_MAX, after).catch((reason: unknown) => {
      if (systemCode(reason) === 'ENOENT' && after === undefined) return [];
      throw reason;
    });
    if (page.length === 0) return keys;
    after = page.at(-1)!;
    if (keys.has(after))
      throw new BackupError('the store repeats its keys: its listing must start after the given key');
    for (const key of page) keys.add(key);
  }
}

export async function readManifest({ store, sha256 }: BackupDependencies, id: number): Promise<Manifest> {
  const bytes = await store.get(manifestKey(id), MANIFEST_BYTES_MAX);
  if (bytes === undefined) throw new BackupError(`backup ${id} does not exist in this location`);
  return decodeManifest(id, bytes, sha256);
}

/** Yields the manifests that are not damaged, newest first. */
export async function* intactManifests(
  deps: BackupDependencies,
  keys: Iterable<string>,
): AsyncGenerator<Manifest, undefined, void> {
  for (const id of backupIds(keys).toReversed()) {
    try {
      yield await readManifest(deps, id);
    } catch (reason) {
      if (!(reason instanceof DamagedManifest)) throw reason;
    }
  }
}

/** Commits a backup. All its chunks must be stored. */
export async function writeManifest(deps: BackupDependencies, id: number, manifest: Manifest): Promise<void> {
  const bytes = await encodeManifest(manifest, deps.sha256);
  await deps.store.put(manifestKey(id), bytes, await deps.sha256(bytes));
}

/** Reads and verifies a chunk. `content` names it in errors. */
export async function readChunk(deps: BackupDependencies, chunk: Chunk, content: string): Promise<Uint8Array> {
  const key = chunkKey(chunk);
  const bytes = await deps.store.get(key, chunk.bytes + 1);
  if (bytes !== undefined && (await deps.sha256(bytes)) === chunk.sha256) return bytes;
  const why = `${key}, which holds ${content}, ${bytes === undefined ? 'is missing' : 'does not match its checksum'}`;
  throw new BackupError(`the backup is damaged: ${why}; use another backup, or create one with --full`);
}
