import { decodeAssignment, decodeSubscription, encodeAssignment, encodeSubscription } from '@trunkline/kafka-protocol';
import { KafkaError } from '../../error.js';
import type { Assignor, GroupPeer, RacksOf } from '../assignors/assignor.js';
import type { ClassicRequest, ClassicResponse, JoinedPeer } from './classic-requests.js';
import { type TopicPartition, asTopicArray, fromTopicArray } from '../../topic-partition.js';

/** The newest subscription and assignment version. Older clients read the fields that they know. */
const SUBSCRIPTION_VERSION = 3;

/** Builds the JoinGroup protocols: one subscription per assignor, in order of preference. */
export function protocolsOf(
  assignors: readonly Assignor[],
  topics: readonly string[],
  rack: string | undefined,
  { owned, held, generation }: Pick<Extract<ClassicRequest, { api: 'join' }>, 'owned' | 'held' | 'generation'>,
): { name: string; metadata: Uint8Array }[] {
  return assignors.map((assignor) => ({
    name: assignor.name,
    metadata: encodeSubscription(SUBSCRIPTION_VERSION, {
      topics,
      userData: assignor.userData?.({ topics, held, generation }) ?? null,
      ownedPartitions: asTopicArray(owned),
      generationId: generation,
      rackId: rack ?? null,
    }),
  }));
}

/** Decodes the members for an assignor. A member with a malformed subscription subscribes to nothing. */
export function peersOf(joined: readonly JoinedPeer[]): GroupPeer[] {
  return joined.map(({ memberId, groupInstanceId, metadata }) => {
    const instanceId = groupInstanceId ?? undefined;
    try {
      const { topics, ownedPartitions, generationId, rackId, userData } = decodeSubscription(metadata);
      const owned = fromTopicArray(ownedPartitions);
      return { memberId, instanceId, topics, owned, generation: generationId, rack: rackId ?? undefined, userData };
    } catch {
      return { memberId, instanceId, topics: [], owned: [], generation: -1, rack: undefined, userData: null };
    }
  });
}

/** The topic metadata that the group leader assigns from. */
export interface TopicsToAssign {
  readonly partitionsOf: (topic: string) => number;
  readonly racksOf: RacksOf;
}

/** Runs the assignor that the group selected. Throws INCONSISTENT_GROUP_PROTOCOL if this member does not have it. */
export function runAssignor(
  assignors: readonly Assignor[],
  protocolName: string,
  peers: readonly GroupPeer[],
  { partitionsOf, racksOf }: TopicsToAssign,
): Extract<ClassicResponse, { api: 'assign' }>['assignments'] {
  const assignor = assignors.find(({ name }) => name === protocolName);
  if (assignor === undefined) {
    throw new KafkaError('INCONSISTENT_GROUP_PROTOCOL', `the group selected the assignor ${protocolName}`, {
      advice: `this member supports only ${assignors.map(({ name }) => name).join(', ')}`,
    });
  }
  const assignment = assignor.assign(peers, partitionsOf, racksOf);
  return peers.map(({ memberId }) => ({
    memberId,
    assignment: encodeAssignment(SUBSCRIPTION_VERSION, {
      assignedPartitions: asTopicArray(assignment.get(memberId) ?? []),
    }),
  }));
}

/** Decodes a SyncGroup assignment. It is empty if the group leader did not know this member. */
export function assignedIn(assignment: Uint8Array): TopicPartition[] {
  return assignment.byteLength === 0 ? [] : fromTopicArray(decodeAssignment(assignment).assignedPartitions);
}
