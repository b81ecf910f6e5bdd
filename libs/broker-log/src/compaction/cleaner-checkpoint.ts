import { utf8 } from '@trunkline/kernel';
import { formatCheckpoint, parseCheckpoint, readWhole, replaceFile } from '../files/checkpoint-file.js';
import { DamagedLog } from '../damaged-log.js';
import { CLEANER_FILE } from '../files/log-files.js';
import type { LogOptions } from '../log-options.js';

type Location = Pick<LogOptions, 'disk' | 'dir' | 'crc32c' | 'logger'>;

/** The result of a log's last cleaning. */
export interface CleanerCheckpoint {
  /** The log start offset at the time. A first segment that starts later than the log shows that a file is lost. */
  readonly startOffset: number;
  /** No key has more than one record below this offset. */
  readonly cleanOffset: number;
  /** When the next tombstone or transaction marker expires, or -1. */
  readonly deleteHorizonMs: number;
}

/** Reads the checkpoint, which must exist. A damaged one is ignored, so that the entire log is cleaned again. */
export async function readCleanerCheckpoint(log: Location): Promise<CleanerCheckpoint | undefined> {
  const file = `${log.dir}/${CLEANER_FILE}`;
  try {
    const [row = '', checksum] = parseCheckpoint(await readWhole(log.disk, file), file);
    const [startOffset = 0, cleanOffset = 0, deleteHorizonMs = -1] = row.split(' ').map(Number);
    if (checksum === checksumOf(row, log)) return { startOffset, cleanOffset, deleteHorizonMs };
  } catch (reason) {
    if (!(reason instanceof DamagedLog)) throw reason;
  }
  log.logger.warn('a cleaner checkpoint is damaged; the log will be compacted from its start', { file });
  return undefined;
}

export async function writeCleanerCheckpoint(log: Location, checkpoint: CleanerCheckpoint): Promise<void> {
  const row = `${checkpoint.startOffset} ${checkpoint.cleanOffset} ${checkpoint.deleteHorizonMs}`;
  await replaceFile(log.disk, log.dir, CLEANER_FILE, formatCheckpoint([row, checksumOf(row, log)]));
}

/** Durably removes the checkpoint, before other records can be written at the offsets that it calls clean. */
export async function removeCleanerCheckpoint({ disk, dir }: Location): Promise<void> {
  await disk.remove(`${dir}/${CLEANER_FILE}`);
  await disk.syncDir(dir);
}

function checksumOf(row: string, { crc32c }: Location): string {
  return crc32c(utf8(row)).toString(16).padStart(8, '0');
}
