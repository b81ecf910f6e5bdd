import {
  ApiError,
  fromUtf8,
  invariant,
  toBase64Url,
  utf8,
  type Disk,
  type NodeId,
  type Random,
  type Uuid,
} from '@trunkline/kernel';
import { readWhole, replaceFile } from '@trunkline/broker-log';
import { parentOf } from './metadata-files.js';

/** The identity of a data directory. It is written when the directory is new. */
export interface MetaProperties {
  readonly clusterId: string;
  readonly nodeId: NodeId;
  readonly directoryId: Uuid;
}

const NAME = 'meta.properties';
/** The format version of the entire data directory. Increment it with any change that older brokers would misread. */
const VERSION = 1;

/**
 * Reads a data directory's `meta.properties`, in Kafka's format, or writes it if the directory is new.
 *
 * @param clusterId The id to write to a new directory and to require of an existing one. Default: a random id for a new
 * directory, and any id for an existing one.
 * @throws {ApiError} INCONSISTENT_CLUSTER_ID if the directory belongs to another node or cluster; UNSUPPORTED_VERSION
 * for another format version; KAFKA_STORAGE_ERROR, naming the value, for an invalid file. The directory is left
 * unchanged.
 */
export async function metaProperties(
  disk: Disk,
  dir: string,
  nodeId: NodeId,
  random: Random,
  clusterId?: string,
): Promise<MetaProperties> {
  const path = `${dir}/${NAME}`;
  const found = await readMetaProperties(disk, dir);
  if (found === undefined) {
    const created: MetaProperties = { clusterId: clusterId ?? random.uuid(), nodeId, directoryId: random.uuid() };
    await write(disk, dir, created);
    return created;
  }
  if (found.nodeId === nodeId && clusterId !== undefined && found.clusterId !== clusterId) {
    const message = `${path} says cluster.id=${found.clusterId}, but this node is configured for cluster ${clusterId}`;
    throw new ApiError('INCONSISTENT_CLUSTER_ID', `${message}; use another directory, or the cluster it belongs to`);
  }
  if (found.nodeId === nodeId) return found;
  const message = `${path} says node.id=${found.nodeId}, but this node is started with node.id=${nodeId}`;
  throw new ApiError('INCONSISTENT_CLUSTER_ID', `${message}; use the directory's own id, or another directory`);
}

/** Reads a directory's `meta.properties`, or returns undefined if it has none. Throws if the file is invalid. */
export async function readMetaProperties(disk: Disk, dir: string): Promise<MetaProperties | undefined> {
  if (!(await disk.list(dir)).includes(NAME)) return undefined;
  const path = `${dir}/${NAME}`;
  return parse(fromUtf8(await readWhole(disk, path)), path);
}

/**
 * Assigns a directory to a node of a cluster permanently, and creates it if it is missing.
 *
 * Throws an ApiError, without writing the file, if a value is invalid or the directory is already formatted
 * (INVALID_REQUEST).
 */
export async function formatDirectory(disk: Disk, dir: string, properties: MetaProperties): Promise<void> {
  parse(format(properties), `the new ${NAME}`);
  await disk.makeDir(dir);
  const found = await readMetaProperties(disk, dir);
  if (found !== undefined) {
    const identity = `cluster.id=${found.clusterId}, node.id=${found.nodeId}, directory.id=${found.directoryId}`;
    throw new ApiError('INVALID_REQUEST', `${dir} is already formatted: ${identity}`);
  }
  await write(disk, dir, properties);
}

/**
 * Gives a new id to a blank directory that was formatted with the id of a lost disk. Throws like {@link
 * readMetaProperties}.
 */
export async function renameDirectory(disk: Disk, dir: string, directoryId: Uuid): Promise<void> {
  const found = await readMetaProperties(disk, dir);
  invariant(found !== undefined, 'a directory is formatted before it is renamed');
  await write(disk, dir, { ...found, directoryId });
}

/** Moves a formatted directory to a rebuilt cluster. Throws like {@link readMetaProperties}. */
export async function changeClusterId(disk: Disk, dir: string, clusterId: string): Promise<void> {
  const found = await readMetaProperties(disk, dir);
  invariant(found !== undefined, 'a directory is formatted before its cluster id is changed');
  await write(disk, dir, { ...found, clusterId });
}

/**
 * Derives the directory id of an initial voter from the cluster and node ids, so that every node knows the keys of all
 * initial voters without contacting them. Under KIP-853 an operator has to supply them.
 *
 * The id is a 128-bit FNV-1a hash, marked as a version 8 UUID. It is not a secret.
 */
export function firstDirectoryId(clusterId: string, nodeId: NodeId): Uuid {
  let hash = FNV_OFFSET;
  for (const byte of utf8(`${nodeId}/${clusterId}`)) hash = BigInt.asUintN(128, (hash ^ BigInt(byte)) * FNV_PRIME);
  const bytes = Uint8Array.from({ length: 16 }, (_, at) => Number((hash >> BigInt(8 * (15 - at))) & 0xffn));
  bytes[0] = bytes[0]! & 0x7f; // The id is used on command lines, so it must not start with a hyphen.
  bytes[6] = (bytes[6]! & 0x0f) | 0x80;
  bytes[8] = (bytes[8]! & 0x3f) | 0x80;
  return toBase64Url(bytes) as Uuid;
}

const FNV_OFFSET = 0x6c62272e07bb014262b821756295c58dn;
const FNV_PRIME = 0x0000000001000000000000000000013bn;

async function write(disk: Disk, dir: string, properties: MetaProperties): Promise<void> {
  await syncParents(disk, dir);
  await replaceFile(disk, dir, NAME, utf8(format(properties)));
}

/** Syncs all parent directories. They may be new too, and a power loss that drops their entries would lose all data. */
async function syncParents(disk: Disk, dir: string): Promise<void> {
  for (let at = parentOf(dir); ; at = parentOf(at)) {
    await disk.syncDir(at).catch((reason: unknown) => {
      // A directory that this process cannot read is not one that it has created.
      if (!(reason instanceof Error && 'code' in reason && reason.code === 'EACCES')) throw reason;
    });
    if (at === '/' || at === '.') return;
  }
}

function format({ clusterId, nodeId, directoryId }: MetaProperties): string {
  return `version=${VERSION}\ncluster.id=${clusterId}\nnode.id=${nodeId}\ndirectory.id=${directoryId}\n`;
}

function parse(text: string, path: string): MetaProperties {
  const lines = text.split('\n').filter((line) => line !== '' && !line.startsWith('#'));
  const values = new Map(
    lines.map((line): [string, string] => [line.split('=', 1)[0] ?? '', line.slice(line.indexOf('=') + 1)]),
  );
  const read = (key: string, pattern: RegExp): string => {
    const value = values.get(key);
    if (value !== undefined && pattern.test(value)) return value;
    throw new ApiError('KAFKA_STORAGE_ERROR', `${path}: ${key} is ${value === undefined ? 'missing' : `"${value}"`}`);
  };
  const version = Number(read('version', /^\d{1,9}$/));
  if (version !== VERSION) throw otherVersion(path, version);
  return {
    clusterId: read('cluster.id', /^[\w-]{1,100}$/),
    nodeId: Number(read('node.id', /^\d{1,10}$/)) as NodeId,
    directoryId: read('directory.id', /^[\w-]{22}$/) as Uuid,
  };
}

function otherVersion(path: string, version: number): ApiError {
  const newer = 'it was written by a newer version: start that one or a later one on it, or use another directory';
  const older = 'it was written for Kafka with ZooKeeper, or by hand: use another directory';
  const message = `${path} says version=${version}, but this broker supports version=${VERSION}`;
  return new ApiError('UNSUPPORTED_VERSION', `${message}; ${version > VERSION ? newer : older} (nothing was changed)`);
}
