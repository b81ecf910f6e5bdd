import { ZERO_UUID } from '@trunkline/kernel';
import {
  type Decoded,
  type Encodable,
  GroupMetadataKey,
  GroupMetadataValue,
  LegacyOffsetCommitKey,
  OffsetCommitKey,
  OffsetCommitValue,
  Reader,
} from '@trunkline/kafka-protocol';
import { decodeConsumerRecord, encodeConsumerRecord } from '../consumer-group/consumer-record-codec.js';
import { decodeShareGroupRecord, encodeShareGroupRecord } from '../share/membership/share-group-codec.js';
import { isShareGroupRecord } from '../share/membership/share-group-records.js';
import { decodeValue, encodeKey, encodeValue } from '../record-format.js';
import type { RecordCodec, ShardRecord } from '../state-machine.js';
import type { GroupRecord, OffsetRecord, StoredGroup, StoredOffset } from './group-records.js';

/** The versions that Apache Kafka 4.3.1 writes. An offset uses version 1 only if it has its own expiry time. */
const GROUP_VERSION = 3;
const OFFSET_VERSION = 4;
const EXPIRING_OFFSET_VERSION = 1;

/**
 * Kafka's `__consumer_offsets` format: a key is an int16 record type and a body; a value is an int16 version and a
 * body.
 */
export const groupRecordCodec: RecordCodec<GroupRecord> = { encode, decode };

function encode(record: GroupRecord): ShardRecord {
  if (record.kind === 'offset') return encodeOffset(record);
  if (record.kind === 'group') return encodeGroup(record);
  return isShareGroupRecord(record) ? encodeShareGroupRecord(record) : encodeConsumerRecord(record);
}

function encodeGroup({ groupId, value }: Extract<GroupRecord, { kind: 'group' }>): ShardRecord {
  const key = encodeKey(GroupMetadataKey, { group: groupId });
  return { key, value: value && encodeValue(GroupMetadataValue, groupBody(value), GROUP_VERSION) };
}

function encodeOffset({ groupId, topic, partition, value, producer, source }: OffsetRecord): ShardRecord {
  const key = encodeKey(OffsetCommitKey, { group: groupId, topic, partition });
  if (value === null) return { key, value };
  const version = value.expiresMs === -1 ? OFFSET_VERSION : EXPIRING_OFFSET_VERSION;
  const bytes = encodeValue(OffsetCommitValue, offsetBody(value), version);
  return { key, value: bytes, ...(producer && { producer }), ...(source === 'snapshot' && { isCopy: true }) };
}

function groupBody(group: StoredGroup): Encodable<typeof GroupMetadataValue> {
  return {
    protocolType: group.protocolType,
    generation: group.generation,
    protocol: group.protocol,
    leader: group.leader,
    currentStateTimestamp: BigInt(group.sinceMs),
    members: group.members.map((member) => ({
      memberId: member.memberId,
      groupInstanceId: member.instanceId,
      clientId: member.clientId,
      clientHost: member.clientHost,
      rebalanceTimeout: member.rebalanceTimeoutMs,
      sessionTimeout: member.sessionTimeoutMs,
      subscription: member.subscription,
      assignment: member.assignment,
    })),
  };
}

function offsetBody(stored: StoredOffset): Encodable<typeof OffsetCommitValue> {
  return {
    offset: stored.offset,
    leaderEpoch: stored.leaderEpoch,
    metadata: stored.metadata,
    commitTimestamp: BigInt(stored.committedMs),
    expireTimestamp: BigInt(stored.expiresMs),
    topicId: stored.topicId,
  };
}

/** Throws MALFORMED if a key or value of a known type cannot be parsed, which means a foreign or corrupt log. */
function decode({ key, value, producer, isCopy }: ShardRecord): GroupRecord | undefined {
  const reader = new Reader(key, 'coordinator key');
  const kind = reader.int16();
  if (kind === GroupMetadataKey.key) {
    const { group } = GroupMetadataKey.read(reader, 0);
    return { kind: 'group', groupId: group, value: value && storedGroup(value) };
  }
  if (kind !== OffsetCommitKey.key && kind !== LegacyOffsetCommitKey.key)
    return decodeConsumerRecord(kind, reader, value) ?? decodeShareGroupRecord(kind, reader, value);
  const { group, topic, partition } = OffsetCommitKey.read(reader, 0);
  const origin = { ...(producer && { producer }), ...(isCopy === true && { source: 'snapshot' as const }) };
  return { kind: 'offset', groupId: group, topic, partition, value: value && storedOffset(value), ...origin };
}

function storedGroup(bytes: Uint8Array): StoredGroup {
  const body: Decoded<typeof GroupMetadataValue> = decodeValue(GroupMetadataValue, bytes);
  return {
    protocolType: body.protocolType,
    generation: body.generation,
    protocol: body.protocol,
    leader: body.leader,
    sinceMs: Number(body.currentStateTimestamp),
    members: body.members.map((member) => ({
      memberId: member.memberId,
      instanceId: member.groupInstanceId,
      clientId: member.clientId,
      clientHost: member.clientHost,
      rebalanceTimeoutMs: member.rebalanceTimeout,
      sessionTimeoutMs: member.sessionTimeout,
      subscription: member.subscription.slice(),
      assignment: member.assignment.slice(),
    })),
  };
}

function storedOffset(bytes: Uint8Array): StoredOffset {
  const body: Decoded<typeof OffsetCommitValue> = decodeValue(OffsetCommitValue, bytes);
  return {
    offset: body.offset,
    leaderEpoch: body.leaderEpoch,
    metadata: body.metadata,
    committedMs: Number(body.commitTimestamp),
    expiresMs: Number(body.expireTimestamp),
    topicId: body.topicId ?? ZERO_UUID,
  };
}
