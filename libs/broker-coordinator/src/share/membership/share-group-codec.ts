import {
  type Reader,
  ShareGroupCurrentMemberAssignmentKey as AssignmentKey,
  ShareGroupCurrentMemberAssignmentValue as AssignmentValue,
  ShareGroupMemberMetadataKey as MemberKey,
  ShareGroupMemberMetadataValue as MemberValue,
  ShareGroupMetadataKey as EpochKey,
  ShareGroupMetadataValue as EpochValue,
  ShareGroupStatePartitionMetadataKey as PartitionsKey,
  ShareGroupStatePartitionMetadataValue as PartitionsValue,
  ShareGroupTargetAssignmentMemberKey as TargetKey,
  ShareGroupTargetAssignmentMemberValue as TargetValue,
  ShareGroupTargetAssignmentMetadataKey as TargetEpochKey,
  ShareGroupTargetAssignmentMetadataValue as TargetEpochValue,
} from '@trunkline/kafka-protocol';
import type { ShardRecord } from '../../state-machine.js';
import { decodeValue, encodeKey, encodeValue } from '../../record-format.js';
import type { ShareGroupRecord } from './share-group-records.js';

/** Members of share groups have nothing to revoke, so they are always in Kafka's state STABLE. */
const STABLE = 0;

/** Encodes a record in Kafka's format. The metadata hash is not used, because assignments are compared directly. */
export function encodeShareGroupRecord({ kind, groupId, memberId, value }: ShareGroupRecord): ShardRecord {
  const ids = { groupId, memberId };
  switch (kind) {
    case 'share-epoch':
      return {
        key: encodeKey(EpochKey, ids),
        value: value === null ? null : encodeValue(EpochValue, { epoch: value, metadataHash: 0n }),
      };
    case 'share-target-epoch':
      return {
        key: encodeKey(TargetEpochKey, ids),
        value: value === null ? null : encodeValue(TargetEpochValue, { assignmentEpoch: value }),
      };
    case 'share-partitions':
      return { key: encodeKey(PartitionsKey, ids), value: value && encodeValue(PartitionsValue, value) };
    case 'share-member':
      return { key: encodeKey(MemberKey, ids), value: value && encodeValue(MemberValue, value) };
    case 'share-target':
      return { key: encodeKey(TargetKey, ids), value: value && encodeValue(TargetValue, { topicPartitions: value }) };
    case 'share-assignment':
      return {
        key: encodeKey(AssignmentKey, ids),
        value: value && encodeValue(AssignmentValue, { ...value, state: STABLE }),
      };
  }
}

/** `key` is positioned after the record type. Returns undefined for a type that is not a share group's. */
export function decodeShareGroupRecord(
  type: number,
  key: Reader,
  bytes: Uint8Array | null,
): ShareGroupRecord | undefined {
  const ofGroup = (): { groupId: string; memberId: string } => ({ ...EpochKey.read(key, 0), memberId: '' });
  const ofMember = (): MemberKey => MemberKey.read(key, 0);
  switch (type) {
    case EpochKey.key:
      return { kind: 'share-epoch', ...ofGroup(), value: bytes && decodeValue(EpochValue, bytes).epoch };
    case TargetEpochKey.key: {
      const value = bytes && decodeValue(TargetEpochValue, bytes).assignmentEpoch;
      return { kind: 'share-target-epoch', ...ofGroup(), value };
    }
    case PartitionsKey.key:
      return { kind: 'share-partitions', ...ofGroup(), value: bytes && decodeValue(PartitionsValue, bytes) };
    case MemberKey.key:
      return { kind: 'share-member', ...ofMember(), value: bytes && decodeValue(MemberValue, bytes) };
    case TargetKey.key:
      return { kind: 'share-target', ...ofMember(), value: bytes && decodeValue(TargetValue, bytes).topicPartitions };
    case AssignmentKey.key:
      return { kind: 'share-assignment', ...ofMember(), value: bytes && decodeValue(AssignmentValue, bytes) };
    default:
      return undefined;
  }
}
