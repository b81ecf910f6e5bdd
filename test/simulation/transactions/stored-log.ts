import { fromUtf8 } from '@trunkline/kernel';
import { compression } from '@trunkline/platform';
import { RecordBatch, endTransactionMarkerOf } from '@trunkline/kafka-records';
import { storedBatches } from '../segment-files.js';
import type { BrokerMachine } from './environment.js';

const BATCH_BYTES_MAX = 1 << 20;

export interface VisibleRecord {
  readonly offset: number;
  readonly key: string | null;
  readonly value: string | null;
}

/** What one replica's segment files mean to a `read_committed` consumer. */
export interface StoredLog {
  /** The machine and the partition, for messages. */
  readonly name: string;
  readonly records: readonly VisibleRecord[];
  readonly endOffset: number;
  /** The first offsets of transactions that have records and no marker. */
  readonly openOffsets: readonly number[];
}

export function toVisibleRecord(record: {
  readonly offset: number;
  readonly key: Uint8Array | null;
  readonly value: Uint8Array | null;
}): VisibleRecord {
  const { offset, key, value } = record;
  return { offset, key: key && fromUtf8(key), value: value && fromUtf8(value) };
}

/** The machines that the metadata assigns a partition to. Machine N has node ID N. */
export function replicasOf(machines: readonly BrokerMachine[], topic: string, partition: number): BrokerMachine[] {
  if (machines.length === 1) return [...machines];
  const image = machines.find(({ broker }) => broker !== undefined)?.broker?.components.metadata.image;
  return (image?.topics.byName(topic)?.partitions[partition]?.replicas ?? []).map((id) => machines[id - 1]!);
}

/** Reads every replica of a partition from disk. Only markers decide, so the aborted index and the client play no part. */
export function storedLogs(machines: readonly BrokerMachine[], topic: string, partition: number): StoredLog[] {
  return replicasOf(machines, topic, partition).map((machine) => readStoredLog(machine, `${topic}-${partition}`));
}

function readStoredLog({ name, disk }: BrokerMachine, directory: string): StoredLog {
  const records: VisibleRecord[] = [];
  const open = new Map<bigint, VisibleRecord[]>();
  let endOffset = 0;
  for (const { bytes, baseOffset } of storedBatches(disk, directory)) {
    if (baseOffset < endOffset) continue; // A segment that a cleaning has merged, and is about to remove.
    const batch = RecordBatch.parse(bytes);
    const { producerId } = batch;
    endOffset = batch.nextOffset;
    if (batch.recordCount === 0) continue;
    if (batch.isControl) {
      if (endTransactionMarkerOf(batch)?.type === 'COMMIT') records.push(...(open.get(producerId) ?? []));
      open.delete(producerId);
      continue;
    }
    const decoded = Array.from(batch.records(compression, BATCH_BYTES_MAX), toVisibleRecord);
    if (batch.isTransactional) open.set(producerId, [...(open.get(producerId) ?? []), ...decoded]);
    else records.push(...decoded);
  }
  return {
    name: `${directory} on ${name}`,
    records: records.toSorted((left, right) => left.offset - right.offset),
    endOffset,
    openOffsets: [...open.values()].map(([first]) => first!.offset),
  };
}

/** The leader's high watermark, or Infinity while the partition has no leader. */
export function highWatermarkOf(machines: readonly BrokerMachine[], topic: string, partition: number): number {
  const replicas = machines.map(({ broker }) => broker?.components.replicas.partition(topic, partition));
  return replicas.find((replica) => replica?.isLeader)?.highWatermark ?? Infinity;
}
