import type { Uuid } from '@trunkline/kernel';
import {
  ConsumerGroupCurrentMemberAssignmentKey as AssignmentKey,
  ConsumerGroupCurrentMemberAssignmentValue as AssignmentValue,
  ConsumerGroupMemberMetadataKey as MemberKey,
  ConsumerGroupMemberMetadataValue as MemberValue,
  ConsumerGroupMetadataKey as EpochKey,
  ConsumerGroupMetadataValue as EpochValue,
  ConsumerGroupRegularExpressionKey as RegexKey,
  ConsumerGroupRegularExpressionValue as RegexValue,
  ConsumerGroupTargetAssignmentMemberKey as TargetKey,
  ConsumerGroupTargetAssignmentMemberValue as TargetValue,
  ConsumerGroupTargetAssignmentMetadataKey as TargetEpochKey,
  ConsumerGroupTargetAssignmentMetadataValue as TargetEpochValue,
  type Encodable,
  type Reader,
} from '@trunkline/kafka-protocol';
import { decodeValue, encodeKey, encodeValue } from '../record-format.js';
import type { ShardRecord } from '../state-machine.js';
import type {
  ConsumerRecord,
  CurrentAssignment,
  GroupEpoch,
  MemberMetadata,
  MemberState,
  RegexMatches,
  TargetEpoch,
} from './consumer-records.js';
import { type OwnedPartitions, addOwned, fromList, toList } from './partitions.js';

/** Indexed by Kafka's code. */
const MEMBER_STATES: readonly MemberState[] = ['stable', 'unrevoked', 'unreleased'];

/** Encodes a record as Apache Kafka does. Every key and value has version 0. */
export function encodeConsumerRecord(record: ConsumerRecord): ShardRecord {
  const { groupId, key: memberId } = record;
  switch (record.kind) {
    case 'consumer-epoch':
      return { key: encodeKey(EpochKey, { groupId }), value: record.value && encodeValue(EpochValue, record.value) };
    case 'consumer-target-epoch':
      return { key: encodeKey(TargetEpochKey, { groupId }), value: record.value && encodeTargetEpoch(record.value) };
    case 'consumer-member':
      return { key: encodeKey(MemberKey, { groupId, memberId }), value: record.value && encodeMember(record.value) };
    case 'consumer-target':
      return {
        key: encodeKey(TargetKey, { groupId, memberId }),
        value: record.value && encodeValue(TargetValue, { topicPartitions: toList(record.value) }),
      };
    case 'consumer-assignment':
      return {
        key: encodeKey(AssignmentKey, { groupId, memberId }),
        value: record.value && encodeCurrent(record.value),
      };
    case 'consumer-regex':
      return {
        key: encodeKey(RegexKey, { groupId, regularExpression: record.key }),
        value: record.value && encodeMatches(record.value),
      };
  }
}

/** `key` is positioned after the record type. Returns undefined for a type that is not a consumer group's. */
export function decodeConsumerRecord(type: number, key: Reader, bytes: Uint8Array | null): ConsumerRecord | undefined {
  switch (type) {
    case EpochKey.key:
      return { kind: 'consumer-epoch', ...EpochKey.read(key, 0), key: '', value: bytes && decodeEpoch(bytes) };
    case TargetEpochKey.key: {
      const { groupId } = TargetEpochKey.read(key, 0);
      return { kind: 'consumer-target-epoch', groupId, key: '', value: bytes && decodeTargetEpoch(bytes) };
    }
    case MemberKey.key:
      return { kind: 'consumer-member', ...readMemberKey(key), value: bytes && decodeMember(bytes) };
    case TargetKey.key: {
      const value = bytes && fromList(decodeValue(TargetValue, bytes).topicPartitions);
      return { kind: 'consumer-target', ...readMemberKey(key), value };
    }
    case AssignmentKey.key:
      return { kind: 'consumer-assignment', ...readMemberKey(key), value: bytes && decodeCurrent(bytes) };
    case RegexKey.key: {
      const { groupId, regularExpression } = RegexKey.read(key, 0);
      return { kind: 'consumer-regex', groupId, key: regularExpression, value: bytes && decodeMatches(bytes) };
    }
    default:
      return undefined;
  }
}

/** The three keys about a member have the same fields. */
function readMemberKey(reader: Reader): { groupId: string; key: string } {
  const { groupId, memberId } = MemberKey.read(reader, 0);
  return { groupId, key: memberId };
}

function decodeEpoch(bytes: Uint8Array): GroupEpoch {
  const { epoch, metadataHash } = decodeValue(EpochValue, bytes);
  return { epoch, metadataHash: metadataHash ?? 0n };
}

function encodeTargetEpoch({ epoch, sinceMs }: TargetEpoch): Uint8Array {
  return encodeValue(TargetEpochValue, { assignmentEpoch: epoch, assignmentTimestamp: BigInt(sinceMs) });
}

function decodeTargetEpoch(bytes: Uint8Array): TargetEpoch {
  const { assignmentEpoch, assignmentTimestamp } = decodeValue(TargetEpochValue, bytes);
  return { epoch: assignmentEpoch, sinceMs: Number(assignmentTimestamp ?? 0n) };
}

function encodeMember(member: MemberMetadata): Uint8Array {
  const { instanceId, rackId, clientId, clientHost, rebalanceTimeoutMs, classic } = member;
  return encodeValue(MemberValue, {
    instanceId,
    rackId,
    clientId,
    clientHost,
    subscribedTopicNames: member.topicNames,
    subscribedTopicRegex: member.regex,
    rebalanceTimeoutMs,
    serverAssignor: member.assignor,
    classicMemberMetadata: classic && {
      sessionTimeoutMs: classic.sessionTimeoutMs,
      supportedProtocols: classic.protocols,
    },
  });
}

function decodeMember(bytes: Uint8Array): MemberMetadata {
  const body = decodeValue(MemberValue, bytes);
  const { instanceId, rackId, clientId, clientHost, rebalanceTimeoutMs, classicMemberMetadata: classic } = body;
  return {
    instanceId,
    rackId,
    clientId,
    clientHost,
    topicNames: body.subscribedTopicNames.toSorted(),
    regex: body.subscribedTopicRegex ?? '',
    rebalanceTimeoutMs,
    assignor: body.serverAssignor,
    classic: classic
      ? {
          sessionTimeoutMs: classic.sessionTimeoutMs,
          protocols: classic.supportedProtocols.map(({ name, metadata }) => ({ name, metadata: metadata.slice() })),
        }
      : null,
  };
}

function encodeCurrent({ epoch, previousEpoch, state, assigned, revoking }: CurrentAssignment): Uint8Array {
  return encodeValue(AssignmentValue, {
    memberEpoch: epoch,
    previousMemberEpoch: previousEpoch,
    state: MEMBER_STATES.indexOf(state),
    assignedPartitions: listOwned(assigned),
    partitionsPendingRevocation: listOwned(revoking),
  });
}

function decodeCurrent(bytes: Uint8Array): CurrentAssignment {
  const body = decodeValue(AssignmentValue, bytes);
  const epoch = body.memberEpoch;
  return {
    epoch,
    previousEpoch: body.previousMemberEpoch,
    // A state from a later version is treated as the one in which the member must report what it owns.
    state: MEMBER_STATES[body.state] ?? 'unrevoked',
    assigned: readOwned(body.assignedPartitions, Math.max(epoch, 0)),
    revoking: readOwned(body.partitionsPendingRevocation, Math.max(epoch, 0)),
  };
}

function listOwned(owned: OwnedPartitions): Encodable<typeof AssignmentValue>['assignedPartitions'] {
  return Array.from(owned, ([topicId, epochs]) => ({
    topicId,
    partitions: [...epochs.keys()],
    assignmentEpochs: [...epochs.values()],
  }));
}

function readOwned(topics: AssignmentValue['assignedPartitions'], defaultEpoch: number): OwnedPartitions {
  const owned = new Map<Uuid, Map<number, number>>();
  for (const { topicId, partitions, assignmentEpochs } of topics) {
    partitions.forEach((partition, at) => addOwned(owned, topicId, partition, assignmentEpochs?.[at] ?? defaultEpoch));
  }
  return owned;
}

function encodeMatches({ topicNames, version, evaluatedMs }: RegexMatches): Uint8Array {
  return encodeValue(RegexValue, { topics: topicNames, version: BigInt(version), timestamp: BigInt(evaluatedMs) });
}

function decodeMatches(bytes: Uint8Array): RegexMatches {
  const { topics, version, timestamp } = decodeValue(RegexValue, bytes);
  return { topicNames: topics.toSorted(), version: Number(version), evaluatedMs: Number(timestamp) };
}
