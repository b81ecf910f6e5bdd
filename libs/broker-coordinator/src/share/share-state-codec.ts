import {
  type Decoded,
  LeaseJournalKey,
  LeaseJournalValue,
  Reader,
  ShareSnapshotKey,
  ShareSnapshotValue,
  ShareUpdateKey,
  ShareUpdateValue,
} from '@trunkline/kafka-protocol';
import type { RecordCodec, ShardRecord } from '../state-machine.js';
import type { JournalAppend } from './lease-journal.js';
import { decodeValue, encodeKey, encodeValue } from '../record-format.js';
import type { ShareStateRecord, ShareStateUpdate } from './share-state-records.js';

/** Kafka's `__share_group_state` format, and the record type of lease journals. */
export const shareStateCodec: RecordCodec<ShareStateRecord> = { encode, decode };

function encode({ kind, key, value }: ShareStateRecord): ShardRecord {
  if (kind === 'journal') return { key: encodeKey(LeaseJournalKey, key), value: encodeValue(LeaseJournalValue, value) };
  if (kind === 'update') return { key: encodeKey(ShareUpdateKey, key), value: encodeValue(ShareUpdateValue, value) };
  const body = value && { ...value, createTimestamp: value.createdMs, writeTimestamp: value.writtenMs };
  return { key: encodeKey(ShareSnapshotKey, key), value: body && encodeValue(ShareSnapshotValue, body) };
}

function decode(record: ShardRecord): ShareStateRecord | undefined {
  const reader = new Reader(record.key, 'share state key');
  const type = reader.int16();
  if (type !== ShareSnapshotKey.key && type !== ShareUpdateKey.key && type !== LeaseJournalKey.key) return undefined;
  const { groupId, topicId, partition } = ShareSnapshotKey.read(reader, 0); // All keys have the same fields.
  const key = { groupId, topicId, partition };
  if (record.value === null) return { kind: 'snapshot', key, value: null };
  if (type === LeaseJournalKey.key) {
    return { kind: 'journal', key, value: journalAppendOf(decodeValue(LeaseJournalValue, record.value)) };
  }
  if (type === ShareUpdateKey.key) {
    return { kind: 'update', key, value: updateOf(decodeValue(ShareUpdateValue, record.value)) };
  }
  const body = decodeValue(ShareSnapshotValue, record.value);
  const times = { createdMs: Number(body.createTimestamp), writtenMs: Number(body.writeTimestamp) };
  return { kind: 'snapshot', key, value: { ...updateOf(body), stateEpoch: body.stateEpoch, ...times } };
}

function journalAppendOf(body: Decoded<typeof LeaseJournalValue>): JournalAppend {
  return {
    stateEpoch: body.stateEpoch,
    leaderEpoch: body.leaderEpoch,
    writer: Number(body.writer),
    sequence: Number(body.sequence),
    keepFrom: Number(body.keepFrom),
    startOffset: Number(body.startOffset),
    finishedCount: Number(body.finishedCount),
    entry: body.entry,
  };
}

function updateOf(body: ShareUpdateValue): ShareStateUpdate {
  return {
    snapshotEpoch: body.snapshotEpoch,
    leaderEpoch: body.leaderEpoch,
    startOffset: Number(body.startOffset),
    deliveryCompleteCount: body.deliveryCompleteCount ?? -1,
    stateBatches: body.stateBatches.map(({ firstOffset, lastOffset, deliveryState, deliveryCount }) => ({
      firstOffset: Number(firstOffset),
      lastOffset: Number(lastOffset),
      deliveryState,
      deliveryCount,
    })),
  };
}
