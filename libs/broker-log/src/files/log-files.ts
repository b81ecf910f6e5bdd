import { type Offset, offset } from '@trunkline/kernel';

const DIGITS = 20;

/** The suffixes of a segment's files, as in Kafka. */
export const SUFFIX = {
  log: '.log',
  offsets: '.index',
  times: '.timeindex',
  producers: '.snapshot',
  transactions: '.txnindex',
} as const;
export type Suffix = (typeof SUFFIX)[keyof typeof SUFFIX];

export const EPOCH_FILE = 'leader-epoch-checkpoint';
export const START_FILE = 'log-start-offset-checkpoint';
export const RECOVERY_FILE = 'recovery-point-offset-checkpoint';
export const CLEANER_FILE = 'cleaner-offset-checkpoint';
export const COPY_FILE = 'initial-copy-checkpoint';
export const IDENTITY_FILE = 'partition.metadata';
/** Marker files of a replica that is moving to another data directory. See `ReplicaMark`. */
export const FUTURE_FILE = 'future-replica';
export const REPLACED_FILE = 'replaced-replica';
/** The prefix of a segment's `WrittenMarker`. The offset comes last, so that removing `OFFSET.*` spares the marker. */
export const WRITTEN_PREFIX = 'written-';
/** The suffix of files that are still being written. They are never read, and the next start removes them. */
export const TEMPORARY = '.tmp';
/**
 * An empty file without which the `written-*` markers are ignored. Releases that do not maintain the markers take it for
 * a temporary file, and remove it when they open the log. The identity file itself is never written a second time.
 */
export const MARKER_GUARD_FILE = IDENTITY_FILE + TEMPORARY;

/** Returns a name such as `00000000000000000042.log`. */
export function fileName(baseOffset: number, suffix: Suffix): string {
  return `${String(baseOffset).padStart(DIGITS, '0')}${suffix}`;
}

/** Parses the offset in a file name. Returns undefined if the name does not have that form and suffix. */
export function offsetOfName(name: string, suffix: Suffix): Offset | undefined {
  return name.endsWith(suffix) ? parseOffset(name.slice(0, -suffix.length)) : undefined;
}

/** Returns a name such as `written-00000000000000000042`. */
export function writtenMarkerName(baseOffset: number): string {
  return `${WRITTEN_PREFIX}${String(baseOffset).padStart(DIGITS, '0')}`;
}

export function offsetOfWrittenMarker(name: string): Offset | undefined {
  return name.startsWith(WRITTEN_PREFIX) ? parseOffset(name.slice(WRITTEN_PREFIX.length)) : undefined;
}

function parseOffset(digits: string): Offset | undefined {
  if (digits.length !== DIGITS || !/^\d+$/.test(digits) || !Number.isSafeInteger(Number(digits))) return undefined;
  return offset(Number(digits));
}

const FIXED_NAMES = new Set([
  EPOCH_FILE,
  START_FILE,
  RECOVERY_FILE,
  CLEANER_FILE,
  COPY_FILE,
  IDENTITY_FILE,
  FUTURE_FILE,
  REPLACED_FILE,
]);

/** Whether a log writes a file of this name, finished or temporary. */
export function isLogFile(name: string): boolean {
  if (offsetOfWrittenMarker(name) !== undefined) return true;
  const finished = name.endsWith(TEMPORARY) ? name.slice(0, -TEMPORARY.length) : name;
  return FIXED_NAMES.has(finished) || Object.values(SUFFIX).some((each) => offsetOfName(finished, each) !== undefined);
}

/** Whether this is a half-written file of a log. */
export function isUnfinished(name: string): boolean {
  return name.endsWith(TEMPORARY) && isLogFile(name);
}

/** Whether a directory with these names holds at most what a crash during the creation of a log leaves. */
export function isBlank(names: Iterable<string>): boolean {
  return [...names].every((name) => name === FUTURE_FILE || isUnfinished(name));
}
