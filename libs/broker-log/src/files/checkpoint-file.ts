import { ApiError, type Disk, fromUtf8, utf8 } from '@trunkline/kernel';
import { DamagedLog } from '../damaged-log.js';
import { TEMPORARY } from './log-files.js';

const VERSION = '0';

/**
 * Replaces a file atomically, so that a crash leaves either the old or the new content: it writes and syncs a temporary
 * file, renames it, and syncs the directory. With `syncDir` false, the caller syncs the directory once for several
 * files.
 */
export async function replaceFile(
  disk: Disk,
  dir: string,
  name: string,
  bytes: Uint8Array,
  syncDir = true,
): Promise<void> {
  const path = `${dir}/${name}`;
  const file = await disk.open(path + TEMPORARY);
  try {
    await file.truncate(0);
    await file.write(0, [bytes]);
    await file.sync();
  } finally {
    await file.close();
  }
  await disk.rename(path + TEMPORARY, path);
  if (syncDir) await disk.syncDir(dir);
}

/** Reads an entire file. The file must exist, because opening a missing file creates it. */
export async function readWhole(disk: Disk, path: string): Promise<Uint8Array> {
  const file = await disk.open(path);
  try {
    return await file.read(0, await file.size());
  } finally {
    await file.close();
  }
}

/** Formats a checkpoint in Kafka's text format: the version, the row count, then one row per line. */
export function formatCheckpoint(rows: readonly string[]): Uint8Array {
  return utf8([VERSION, String(rows.length), ...rows, ''].join('\n'));
}

/** Parses the output of {@link formatCheckpoint}. Throws ApiError KAFKA_STORAGE_ERROR for any other content. */
export function parseCheckpoint(bytes: Uint8Array, path: string): string[] {
  const lines = fromUtf8(bytes).split('\n');
  const rows = lines.slice(2, -1);
  if (lines[0] !== VERSION) {
    const error = malformed(path, `version ${JSON.stringify(lines[0])} instead of ${VERSION}`);
    // Another number may come from a newer release, whose log must not be replaced as a damaged one.
    throw /^\d+$/.test(lines[0]!) ? new ApiError(error.code, error.detail) : error;
  }
  if (String(rows.length) !== lines[1] || lines.at(-1) !== '') {
    throw malformed(path, `it has ${rows.length} rows, but its header declares ${JSON.stringify(lines[1])}`);
  }
  return rows;
}

/** Parses an integer in a checkpoint row. */
export function checkpointNumber(text: string | undefined, path: string): number {
  const value = Number(text);
  if (text === undefined || !/^-?\d+$/.test(text) || !Number.isSafeInteger(value)) {
    throw malformed(path, `${JSON.stringify(text)} is not a number`);
  }
  return value;
}

function malformed(path: string, problem: string): DamagedLog {
  return new DamagedLog(`${path} is malformed: ${problem}`);
}
