import type { GroupRecord, JoinRequest, StoredMember, StoredOffset } from '@trunkline/broker-coordinator';

// Estimates of the memory that group state takes. A character counts as two bytes, as it does outside Latin-1.

const GROUP_BYTES = 800;
const OFFSET_BYTES = 300;
/** Includes the maps of a transaction and a group that have no other pending offset. */
const PENDING_OFFSET_BYTES = 1_500;
const MEMBER_BYTES = 1_000;
const PROTOCOL_BYTES = 300;
/** The coordinator keeps the topics of consumers' subscriptions in a set. */
const SUBSCRIBED_TOPIC_BYTES = 64;

/** New groups are rejected at this share of a limit, which leaves the rest for the groups that exist. */
export const NEW_GROUP_SHARE = 0.75;

/** Estimated bytes of the group state of all shards, by kind. Each kind has the limit to itself. */
export interface GroupMemory {
  /** trunkline.group.state.max.bytes */
  readonly bytesMax: number;
  /** Groups and committed offsets, which stay until they expire or are deleted. */
  storedBytes: number;
  /** Members and their assignments, which stay for a session. */
  memberBytes: number;
}

export function groupBytes(groupId: string): number {
  return GROUP_BYTES + 2 * groupId.length;
}

/** The group id counts for each offset, because each record of the log and of its snapshots repeats it. */
export function offsetBytes(groupId: string, offset: Pick<StoredOffset, 'metadata'> | null | undefined): number {
  return offset ? OFFSET_BYTES + groupId.length + 2 * offset.metadata.length : 0;
}

/** `textLength` is the total length of the offsets' group ids, topic names and metadata. */
export function pendingOffsetsBytes({
  size,
  textLength,
}: {
  readonly size: number;
  readonly textLength: number;
}): number {
  return size * PENDING_OFFSET_BYTES + 2 * textLength;
}

/** A group's record without its members. */
export function groupRecordBytes({ groupId, value }: Extract<GroupRecord, { kind: 'group' }>): number {
  return value === null ? 0 : groupBytes(groupId) + 2 * (value.protocolType.length + (value.protocol?.length ?? 0));
}

export function storedMemberBytes({ clientId, instanceId, subscription, assignment }: StoredMember): number {
  const textLength = clientId.length + (instanceId?.length ?? 0);
  return MEMBER_BYTES + 2 * textLength + subscription.byteLength + assignment.byteLength;
}

/** A member that is in the group, or that was given an id to join with. */
export function joiningMemberBytes({ groupId, clientId, instanceId, protocolType, protocols }: JoinRequest): number {
  let bytes = MEMBER_BYTES + 2 * (groupId.length + clientId.length + (instanceId?.length ?? 0) + protocolType.length);
  let topics = 0;
  for (const { name, metadata } of protocols) {
    bytes += PROTOCOL_BYTES + 2 * name.length + metadata.byteLength;
    if (protocolType === 'consumer') topics = Math.max(topics, subscribedTopicCount(metadata));
  }
  return bytes + topics * SUBSCRIBED_TOPIC_BYTES;
}

/** A subscription starts with an int16 version and an int32 count of topics, each of at least two bytes. */
function subscribedTopicCount(metadata: Uint8Array): number {
  if (metadata.byteLength < 6) return 0;
  const count = new DataView(metadata.buffer, metadata.byteOffset).getUint32(2);
  return count > metadata.byteLength / 2 ? 0 : count;
}
