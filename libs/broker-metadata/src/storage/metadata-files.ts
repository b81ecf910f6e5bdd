import { ApiError, fromUtf8, utf8, type Disk } from '@trunkline/kernel';
import { TEMPORARY, readWhole, replaceFile } from '@trunkline/broker-log';

/** The end of the log at a clean shutdown. */
export interface CleanEnd {
  readonly baseOffset: number;
  readonly endOffset: number;
  readonly endByte: number;
}

/** The files in a metadata log directory, as offsets in ascending order. */
export interface Inventory {
  readonly logs: readonly number[];
  readonly snapshots: readonly number[];
  /** See {@link noteTorn}. */
  readonly tornAt: readonly number[];
  readonly clean: boolean;
}

const CLEAN_MARKER = 'clean-shutdown';
const LOG = /^(\d{20})\.log$/;
const TORN = /^torn-at-(\d+)$/;
const SNAPSHOT = /^(\d{20})-\d{10}\.checkpoint$/;

/** Returns the name of the log file that starts at an offset. */
export function logName(baseOffset: number): string {
  return `${String(baseOffset).padStart(20, '0')}.log`;
}

/** Returns the name of a snapshot file. `epoch` is that of its last record, or 0 on a single node. */
export function snapshotName(endOffset: number, epoch = 0): string {
  return `${String(endOffset).padStart(20, '0')}-${String(epoch).padStart(10, '0')}.checkpoint`;
}

export async function inventory(disk: Disk, dir: string): Promise<Inventory> {
  const names = await disk.list(dir);
  return {
    logs: offsetsIn(names, LOG),
    snapshots: offsetsIn(names, SNAPSHOT),
    tornAt: offsetsIn(names, TORN),
    clean: names.includes(CLEAN_MARKER),
  };
}

export async function readCleanEnd(disk: Disk, dir: string): Promise<CleanEnd> {
  const text = fromUtf8(await readWhole(disk, `${dir}/${CLEAN_MARKER}`));
  const [baseOffset, endOffset, endByte, ...rest] = text.trim().split(' ').map(Number);
  if (baseOffset === undefined || endOffset === undefined || endByte === undefined || rest.length > 0) {
    throw new ApiError('CORRUPT_MESSAGE', 'the clean-shutdown marker must contain three numbers');
  }
  return { baseOffset, endOffset, endByte };
}

export async function writeCleanEnd(disk: Disk, dir: string, end: CleanEnd): Promise<void> {
  await replaceFile(disk, dir, CLEAN_MARKER, utf8(`${end.baseOffset} ${end.endOffset} ${end.endByte}\n`));
}

/**
 * Records the offset at which a torn write is truncated, replacing older markers. The file is empty, as the disk may be
 * full.
 */
export async function noteTorn(disk: Disk, dir: string, endOffset: number): Promise<void> {
  for (const name of await disk.list(dir)) if (TORN.test(name)) await disk.remove(`${dir}/${name}`);
  await (await disk.open(`${dir}/torn-at-${endOffset}`)).close();
  await disk.syncDir(dir);
}

/**
 * Creates a log directory durably if it is missing, and removes half-written snapshots and markers. Other temporary
 * files are overwritten on their next use, or belong to another program.
 */
export async function prepareLogDirectory(disk: Disk, dir: string): Promise<void> {
  await disk.makeDir(dir);
  await disk.syncDir(parentOf(dir));
  for (const name of await disk.list(dir)) {
    if (!name.endsWith(TEMPORARY)) continue;
    const finished = name.slice(0, -TEMPORARY.length);
    if (SNAPSHOT.test(finished) || finished === CLEAN_MARKER) await disk.remove(`${dir}/${name}`);
  }
}

export async function removeCleanEnd(disk: Disk, dir: string): Promise<void> {
  await disk.remove(`${dir}/${CLEAN_MARKER}`);
  await disk.syncDir(dir);
}

function offsetsIn(names: readonly string[], pattern: RegExp): readonly number[] {
  const offsets = names.flatMap((name) => pattern.exec(name)?.[1] ?? []).map(Number);
  return offsets.toSorted((left, right) => left - right);
}

/** Returns the parent directory of a path. */
export function parentOf(dir: string): string {
  const slash = dir.lastIndexOf('/');
  return slash === -1 ? '.' : dir.slice(0, Math.max(slash, 1));
}
