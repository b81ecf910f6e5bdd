import { type Disk, fromUtf8, utf8 } from '@trunkline/kernel';
import { readWhole, replaceFile } from './checkpoint-file.js';

/** The same file name as in Kafka. */
export const CLEAN_FILE = '.kafka_cleanshutdown';

/** Records that the previous process closed every log cleanly, and its broker epoch (-1 if it had none). */
export interface CleanStop {
  readonly brokerEpoch: number;
}

/**
 * Reads the clean-shutdown marker and durably removes it before any log is loaded, so that a crash during loading does
 * not look like a clean shutdown at the next start (KAFKA-10471). Returns undefined if the last shutdown was unclean or
 * the marker has an unknown format.
 */
export async function takeCleanMarker(disk: Disk, dir: string): Promise<CleanStop | undefined> {
  if (!(await disk.list(dir)).includes(CLEAN_FILE)) return undefined;
  const path = `${dir}/${CLEAN_FILE}`;
  const text = fromUtf8(await readWhole(disk, path));
  await disk.remove(path);
  await disk.syncDir(dir);
  const match = /^\{\s*"version":\s*0,\s*"brokerEpoch":\s*(-?\d+)\s*\}\s*$/.exec(text);
  return match === null ? undefined : { brokerEpoch: Number(match[1]) };
}

/** Writes the clean-shutdown marker. This must be the last write to the data directory. */
export async function writeCleanMarker(disk: Disk, dir: string, { brokerEpoch }: CleanStop): Promise<void> {
  await replaceFile(disk, dir, CLEAN_FILE, utf8(JSON.stringify({ version: 0, brokerEpoch })));
}
