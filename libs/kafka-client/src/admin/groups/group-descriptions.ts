import type { Uuid } from '@trunkline/kernel';
import {
  ConsumerGroupDescribe,
  type Decoded,
  DescribeGroups,
  ShareGroupDescribe,
  decodeAssignment,
} from '@trunkline/kafka-protocol';
import { KafkaError } from '../../error.js';
import type { TopicPartition } from '../../topic-partition.js';
import { type AclOperation, operationsOf } from '../security/acl-enums.js';
import type { CallOptions } from '../admin-options.js';
import type { AdminCall } from '../core/admin-call.js';
import { type GroupState, groupState } from './group-enums.js';
import { GROUP } from '../core/keys.js';
import type { Outcomes } from '../core/outcome.js';
import { execute } from '../core/execute.js';
import { toCoordinators } from '../core/routes.js';

export interface DescribeGroupsOptions extends CallOptions {
  /** Includes the caller's permitted operations on each group. Default: false. */
  readonly includeAuthorizedOperations?: boolean;
}

/** Fields common to all group types. */
export interface GroupBasics {
  readonly groupId: string;
  readonly state: GroupState;
  /** Undefined unless requested. */
  readonly authorizedOperations: readonly AclOperation[] | undefined;
}

export interface ClassicGroupMember {
  readonly memberId: string;
  /** Undefined unless the member is static. */
  readonly groupInstanceId: string | undefined;
  readonly clientId: string;
  readonly clientHost: string;
  /** Undefined if this is not a consumer group or the leader's assignment cannot be decoded. */
  readonly assignment: readonly TopicPartition[] | undefined;
  /** The member's raw metadata and assignment, for any protocol type (consumer, Connect, ...). */
  readonly metadataBytes: Uint8Array;
  readonly assignmentBytes: Uint8Array;
}

export interface ClassicGroupDescription extends GroupBasics {
  readonly type: 'classic';
  /** For example `consumer` or `connect`. Empty for a group that only stores offsets. */
  readonly protocolType: string;
  /** The selected assignor, such as `range`. Empty while there is none. */
  readonly protocol: string;
  readonly members: readonly ClassicGroupMember[];
}

export interface AssignedTopic {
  readonly topicId: Uuid;
  readonly topic: string;
  readonly partitions: readonly number[];
}

export interface ShareGroupMember {
  readonly memberId: string;
  readonly rackId: string | undefined;
  readonly memberEpoch: number;
  readonly clientId: string;
  readonly clientHost: string;
  readonly subscribedTopics: readonly string[];
  readonly assignment: readonly AssignedTopic[];
}

export interface ConsumerGroupMember extends ShareGroupMember {
  readonly groupInstanceId: string | undefined;
  readonly subscribedRegex: string | undefined;
  /** The partitions that the member will own once reconciliation completes. */
  readonly targetAssignment: readonly AssignedTopic[];
  /** The member's group protocol. Undefined before Kafka 4.0. */
  readonly protocol: 'classic' | 'consumer' | undefined;
}

interface EpochGroup<Member> extends GroupBasics {
  readonly groupEpoch: number;
  readonly assignmentEpoch: number;
  readonly assignor: string;
  readonly members: readonly Member[];
}

export interface ConsumerGroupDescription extends EpochGroup<ConsumerGroupMember> {
  readonly type: 'consumer';
}

export interface ShareGroupDescription extends EpochGroup<ShareGroupMember> {
  readonly type: 'share';
}

/** A missing group is always GROUP_ID_NOT_FOUND, although brokers before 4.0 report it as Dead. */
export function describeClassicGroups(
  call: AdminCall,
  groupIds: readonly string[],
  options: DescribeGroupsOptions,
): Promise<Outcomes<string, ClassicGroupDescription>> {
  const includeAuthorizedOperations = options.includeAuthorizedOperations ?? false;
  return execute<string, ClassicGroupDescription>(call, {
    kind: GROUP,
    keys: groupIds,
    route: toCoordinators(call, 'group', (groupId) => groupId),
    request: async ({ target, keys }, tracker) => {
      const { body } = await call.request(target, DescribeGroups, (version) =>
        version >= 3 ? { groups: keys, includeAuthorizedOperations } : { groups: keys },
      );
      for (const group of body.groups) {
        tracker.complete(group.groupId, group.errorCode, group.errorMessage, () => classicGroup(group));
      }
    },
  });
}

export function describeConsumerGroups(
  call: AdminCall,
  groupIds: readonly string[],
  options: DescribeGroupsOptions,
): Promise<Outcomes<string, ConsumerGroupDescription>> {
  return execute<string, ConsumerGroupDescription>(call, {
    kind: GROUP,
    keys: groupIds,
    route: toCoordinators(call, 'group', (groupId) => groupId),
    request: async ({ target, keys }, tracker) => {
      const includeAuthorizedOperations = options.includeAuthorizedOperations ?? false;
      const { body } = await call.request(target, ConsumerGroupDescribe, {
        groupIds: keys,
        includeAuthorizedOperations,
      });
      for (const group of body.groups) {
        tracker.complete(group.groupId, group.errorCode, group.errorMessage, () => ({
          ...epochGroup(group),
          type: 'consumer',
          members: group.members.map((member) => ({
            ...shareMember(member),
            groupInstanceId: member.instanceId ?? undefined,
            subscribedRegex: member.subscribedTopicRegex ?? undefined,
            targetAssignment: assignedTopics(member.targetAssignment),
            protocol: MEMBER_PROTOCOLS[member.memberType],
          })),
        }));
      }
    },
  });
}

export function describeShareGroups(
  call: AdminCall,
  groupIds: readonly string[],
  options: DescribeGroupsOptions,
): Promise<Outcomes<string, ShareGroupDescription>> {
  return execute<string, ShareGroupDescription>(call, {
    kind: GROUP,
    keys: groupIds,
    route: toCoordinators(call, 'group', (groupId) => groupId),
    request: async ({ target, keys }, tracker) => {
      const includeAuthorizedOperations = options.includeAuthorizedOperations ?? false;
      const { body } = await call.request(target, ShareGroupDescribe, { groupIds: keys, includeAuthorizedOperations });
      for (const group of body.groups) {
        tracker.complete(group.groupId, group.errorCode, group.errorMessage, () => ({
          ...epochGroup(group),
          type: 'share',
          members: group.members.map(shareMember),
        }));
      }
    },
  });
}

const MEMBER_PROTOCOLS: Readonly<Record<number, 'classic' | 'consumer'>> = { 0: 'classic', 1: 'consumer' };

type Classic = Decoded<typeof DescribeGroups.response>['groups'][number];
type Share = Decoded<typeof ShareGroupDescribe.response>['groups'][number];
type ShareMember = Share['members'][number];

function classicGroup(group: Classic): ClassicGroupDescription {
  const { groupId, protocolType, protocolData } = group;
  const state = groupState(group.groupState);
  if (state === 'Dead')
    throw new KafkaError('GROUP_ID_NOT_FOUND', 'the group does not exist', { about: GROUP.text(groupId) });
  return {
    type: 'classic',
    groupId,
    state,
    protocolType,
    protocol: protocolData,
    authorizedOperations: operationsOf(group.authorizedOperations),
    members: group.members.map((member) => ({
      memberId: member.memberId,
      groupInstanceId: member.groupInstanceId ?? undefined,
      clientId: member.clientId,
      clientHost: member.clientHost,
      assignment: protocolType === 'consumer' ? consumerAssignment(member.memberAssignment) : undefined,
      metadataBytes: new Uint8Array(member.memberMetadata),
      assignmentBytes: new Uint8Array(member.memberAssignment),
    })),
  };
}

/** Another client wrote these bytes, so they may be malformed. */
function consumerAssignment(bytes: Uint8Array): readonly TopicPartition[] | undefined {
  if (bytes.length === 0) return [];
  try {
    return decodeAssignment(bytes).assignedPartitions.flatMap(({ topic, partitions }) =>
      partitions.map((partition) => ({ topic, partition })),
    );
  } catch {
    return undefined;
  }
}

type Epochs = Pick<
  Share,
  'groupId' | 'groupState' | 'groupEpoch' | 'assignmentEpoch' | 'assignorName' | 'authorizedOperations'
>;

function epochGroup(group: Epochs): Omit<EpochGroup<never>, 'members'> {
  return {
    groupId: group.groupId,
    state: groupState(group.groupState),
    groupEpoch: group.groupEpoch,
    assignmentEpoch: group.assignmentEpoch,
    assignor: group.assignorName,
    authorizedOperations: operationsOf(group.authorizedOperations),
  };
}

function shareMember(member: ShareMember): ShareGroupMember {
  return {
    memberId: member.memberId,
    rackId: member.rackId ?? undefined,
    memberEpoch: member.memberEpoch,
    clientId: member.clientId,
    clientHost: member.clientHost,
    subscribedTopics: member.subscribedTopicNames,
    assignment: assignedTopics(member.assignment),
  };
}

function assignedTopics({ topicPartitions }: ShareMember['assignment']): readonly AssignedTopic[] {
  return topicPartitions.map(({ topicId, topicName, partitions }) => ({ topicId, topic: topicName, partitions }));
}
