import { fromUtf8, utf8 } from '@trunkline/kernel';
import { topicNameFault } from '@trunkline/broker-metadata';
import { BackupError } from './backup-error.js';
import type { BackupDependencies, LogRange } from './ports.js';

/** A stored object, which is named by the hash of its bytes. */
export interface Chunk {
  readonly sha256: string;
  readonly bytes: number;
}

/** Consecutive batches of one log. */
export interface LogChunk extends Chunk {
  readonly endOffset: number;
  /** The checksum of the last batch, by which a later backup recognizes that the log continues this chunk. */
  readonly lastChecksum: number;
}

export interface StoredLog extends Omit<LogRange, 'sizeBytes'> {
  readonly chunks: readonly LogChunk[];
}

/** Everything that one backup consists of. */
export interface Manifest {
  readonly clusterId: string;
  readonly nodeId: number;
  readonly timestampMs: number;
  readonly metadataEndOffset: number;
  readonly metadata: Chunk;
  readonly logs: readonly StoredLog[];
}

export interface BackupSummary {
  /** Increases with each backup in a location. */
  readonly id: number;
  /** The instant to which a restore returns, in milliseconds since 1970. */
  readonly timestampMs: number;
  readonly clusterId: string;
  readonly nodeId: number;
  readonly partitions: number;
  /** Includes the data that it shares with other backups. */
  readonly bytes: number;
}

const VERSION = 1;
const HEADER = /^trunkline-backup (\d{1,9}) ([0-9a-f]{64})\n/;
const HEADER_BYTES_MAX = 128;

export async function encodeManifest(manifest: Manifest, sha256: BackupDependencies['sha256']): Promise<Uint8Array> {
  const body = JSON.stringify(manifest);
  return utf8(`trunkline-backup ${VERSION} ${await sha256(utf8(body))}\n${body}`);
}

/** A manifest cannot be read, although it is not of a later version. */
export class DamagedManifest extends BackupError {}

/** Rejects with {@link DamagedManifest}, or with a BackupError for a later version. */
export async function decodeManifest(
  id: number,
  bytes: Uint8Array,
  sha256: BackupDependencies['sha256'],
): Promise<Manifest> {
  const damaged = (why: string): Error => new DamagedManifest(`backup ${id} is damaged: its manifest ${why}`);
  const [header, version, hash] = HEADER.exec(String.fromCodePoint(...bytes.subarray(0, HEADER_BYTES_MAX))) ?? [];
  if (header === undefined) throw damaged('has no valid header');
  if (Number(version) !== VERSION) {
    const why = `backup ${id} has format version ${version}, but this release supports version ${VERSION}`;
    throw new BackupError(`${why}; use the release that wrote it, or a later one`);
  }
  const body = bytes.subarray(header.length);
  if ((await sha256(body)) !== hash) throw damaged('does not match its checksum');
  const manifest = JSON.parse(fromUtf8(body)) as Manifest;
  // These values become paths and keys.
  const isValid =
    manifest.logs.every(({ topic, partition }) => !topicNameFault(topic) && Number.isSafeInteger(partition)) &&
    chunksOf(manifest).every((chunk) => /^[0-9a-f]{64}$/.test(chunk.sha256));
  if (!isValid) throw damaged('has an invalid name');
  return manifest;
}

export function chunksOf({ metadata, logs }: Manifest): readonly Chunk[] {
  return [metadata, ...logs.flatMap(({ chunks }) => chunks)];
}

export function bytesOf(chunks: readonly Chunk[]): number {
  return chunks.reduce((sum, { bytes }) => sum + bytes, 0);
}

export function summaryOf(id: number, manifest: Manifest): BackupSummary {
  const { timestampMs, clusterId, nodeId, logs } = manifest;
  return { id, timestampMs, clusterId, nodeId, partitions: logs.length, bytes: bytesOf(chunksOf(manifest)) };
}
