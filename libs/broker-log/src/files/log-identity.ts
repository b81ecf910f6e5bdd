import { ApiError, asError, type Disk, fromUtf8, systemCode, utf8, type Uuid } from '@trunkline/kernel';
import { readWhole } from './checkpoint-file.js';
import { IDENTITY_FILE } from './log-files.js';
import type { LogIdentity } from '../log-options.js';

/** The version of `partition.metadata`, as in Kafka. */
const IDENTITY_VERSION = 0;
/** More than the size of `partition.metadata` with the longest topic name. */
const IDENTITY_BYTES_MAX = 512;

/** The name of a partition's directory, as in Kafka. */
export function dirName({ topic, partition }: Pick<LogIdentity, 'topic' | 'partition'>): string {
  return `${topic}-${partition}`;
}

/** The content of `partition.metadata`. */
export function formatIdentity({ topicId, topic, partition }: LogIdentity): Uint8Array {
  return utf8(`version: ${IDENTITY_VERSION}\ntopic_id: ${topicId}\ntopic: ${topic}\npartition: ${partition}\n`);
}

/**
 * Parses `partition.metadata`. Throws ApiError UNSUPPORTED_VERSION if a newer version wrote it, and KAFKA_STORAGE_ERROR
 * if it is malformed. In both cases the directory is neither used nor treated as another topic's.
 */
export function parseIdentity(bytes: Uint8Array, path: string): LogIdentity {
  const text = fromUtf8(bytes);
  const field = (name: string, form: string): string => {
    const value = new RegExp(`^${name}: (${form})$`, 'm').exec(text)?.[1];
    if (value !== undefined) return value;
    throw new ApiError('KAFKA_STORAGE_ERROR', `${path} is malformed: the line "${name}: ..." is missing or invalid`);
  };
  const version = Number(field('version', '\\d{1,9}'));
  if (version > IDENTITY_VERSION) {
    const problem = `${path} has version ${version}, but this broker supports version ${IDENTITY_VERSION}`;
    throw new ApiError(
      'UNSUPPORTED_VERSION',
      `${problem}; it was written by a newer version of Trunkline, which is required to open it`,
    );
  }
  const topicId = field('topic_id', '[\\w-]{22}') as Uuid;
  return { topicId, topic: field('topic', '.+'), partition: Number(field('partition', '\\d{1,10}')) };
}

/** The partition that a directory holds; undefined if the path is a file or has no `partition.metadata`. */
export async function readIdentity(disk: Disk, dir: string): Promise<LogIdentity | undefined> {
  const path = `${dir}/${IDENTITY_FILE}`;
  // A start reads this file of every partition. Anything unusual is left to the slower way, which explains it.
  const bytes = await disk.readStart?.(path, IDENTITY_BYTES_MAX).catch(() => undefined);
  if (bytes !== undefined && bytes.byteLength < IDENTITY_BYTES_MAX) return parseIdentity(bytes, path);
  const names = await disk.list(dir).catch((reason: unknown): readonly string[] => {
    if (systemCode(reason) === 'ENOTDIR') return [];
    throw new ApiError('KAFKA_STORAGE_ERROR', `${dir} cannot be read: ${asError(reason).message}`);
  });
  return names.includes(IDENTITY_FILE) ? parseIdentity(await readWhole(disk, path), path) : undefined;
}

/**
 * Returns the partition in the entry `name` of a data directory, if the broker created that entry: the name must match
 * its `partition.metadata`. A copy under another name does not belong to the broker, so the result is undefined.
 */
export async function readOwnIdentity(disk: Disk, dataDir: string, name: string): Promise<LogIdentity | undefined> {
  if (!/-\d+$/.test(name)) return undefined;
  const identity = await readIdentity(disk, `${dataDir}/${name}`);
  return identity !== undefined && dirName(identity) === name ? identity : undefined;
}

/** Whether both name the same partition of the same incarnation of a topic. */
export function isSamePartition(one: LogIdentity | undefined, other: LogIdentity): boolean {
  return one?.topicId === other.topicId && one.partition === other.partition;
}

/** Explains why a directory that holds `found` cannot be used for `wanted`. */
export function identityMismatch(found: LogIdentity, wanted: LogIdentity): string {
  const [foundName, name] = [dirName(found), dirName(wanted)];
  if (foundName === name) return `it holds topic id ${found.topicId}, but ${wanted.topicId} was expected`;
  const advice =
    foundName.toLowerCase() === name.toLowerCase()
      ? 'the file system ignores case, so use topic names that differ in more than case'
      : 'move it out of the data directory and restart the broker';
  return `it holds partition ${foundName} (topic id ${found.topicId}); ${advice}`;
}

/** Creates the error for a directory that has a log's name but contains something else. */
export function foreignDirectory(dir: string, problem: string): ApiError {
  return new ApiError('KAFKA_STORAGE_ERROR', `${dir} cannot be used: ${problem}`);
}
