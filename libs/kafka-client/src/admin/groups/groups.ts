import { DeleteGroups, type Encodable, LeaveGroup, ListGroups } from '@trunkline/kafka-protocol';
import { KafkaError } from '../../error.js';
import type { TopicPartition } from '../../topic-partition.js';
import type { CallOptions } from '../admin-options.js';
import { type AdminScope, AdminCall } from '../core/admin-call.js';
import {
  type ClassicGroupDescription,
  type ConsumerGroupDescription,
  type DescribeGroupsOptions,
  type ShareGroupDescription,
  describeClassicGroups,
  describeConsumerGroups,
  describeShareGroups,
} from './group-descriptions.js';
import {
  type NewGroupOffset,
  type GroupOffsets,
  type GroupOffsetsQuery,
  type ListGroupOffsetsOptions,
  alterGroupOffsets,
  deleteGroupOffsets,
  listGroupOffsets,
} from './group-offsets.js';
import { type GroupState, type GroupType, groupState, groupType } from './group-enums.js';
import { BROKER, GROUP } from '../core/keys.js';
import { noValue } from '../core/numbers.js';
import { type KeyKind, type Outcome, Outcomes } from '../core/outcome.js';
import { execute } from '../core/execute.js';
import { liveBrokers, toCoordinators, toNodes } from '../core/routes.js';
import { type StreamsGroupDescription, describeStreamsGroups } from './streams-group.js';

export interface GroupListing {
  readonly groupId: string;
  /** For example `consumer`, `connect` or `share`. Empty for a group that only stores offsets. */
  readonly protocolType: string;
  /** `Unknown` before Kafka 2.6. */
  readonly state: GroupState;
  /** Undefined before Kafka 3.8. */
  readonly type: GroupType | undefined;
}

export interface ListGroupsOptions extends CallOptions {
  /** Lists only groups in these states. Requires Kafka 2.6. Default: all. */
  readonly states?: readonly GroupState[];
  /** Lists only groups of these types. Requires Kafka 3.8. Default: all. */
  readonly types?: readonly GroupType[];
}

export type GroupDescription =
  ClassicGroupDescription | ConsumerGroupDescription | ShareGroupDescription | StreamsGroupDescription;

/** Identifies a member by its member ID, or a static member by its instance ID. */
export type MemberToRemove = { readonly groupInstanceId: string } | { readonly memberId: string };

export interface RemoveMembersOptions extends CallOptions {
  /** A reason for the broker's log. Requires Kafka 3.2. */
  readonly reason?: string;
}

/** Manages classic, consumer, share and streams groups. Requests go to each group's coordinator. */
export class AdminGroups {
  readonly #scope: AdminScope;

  constructor(scope: AdminScope) {
    this.#scope = scope;
  }

  /** Lists all groups, sorted by ID. Rejects if any broker fails, because a partial list would look complete. */
  async list(options: ListGroupsOptions = {}): Promise<readonly GroupListing[]> {
    const byBroker = await this.listByBroker(options);
    // A group whose coordinator is moving may be reported by both brokers.
    const byId = new Map(byBroker.values().flatMap((groups) => groups.map((group) => [group.groupId, group] as const)));
    return [...byId.values()].toSorted((left, right) => (left.groupId < right.groupId ? -1 : 1));
  }

  /** Lists the groups that each broker coordinates. A broker that fails has its error as its outcome. */
  async listByBroker(options: ListGroupsOptions = {}): Promise<Outcomes<number, readonly GroupListing[]>> {
    const call = new AdminCall(this.#scope, options);
    const { states = [], types = [] } = options;
    const versionMin = types.length > 0 ? WITH_TYPES : states.length > 0 ? WITH_STATES : 0;
    return execute<number, readonly GroupListing[]>(call, {
      kind: BROKER,
      keys: await liveBrokers(call),
      route: toNodes((nodeId) => nodeId),
      request: async ({ target, keys }, tracker) => {
        const filters = (version: number): Encodable<typeof ListGroups.request> => ({
          ...(version >= WITH_STATES && { statesFilter: states }),
          ...(version >= WITH_TYPES && { typesFilter: types }),
        });
        const { body } = await call.request(target, ListGroups, filters, { versionMin });
        tracker.complete(keys[0]!, body.errorCode, null, () =>
          body.groups.map((group) => ({
            groupId: group.groupId,
            protocolType: group.protocolType,
            state: groupState(group.groupState),
            type: groupType(group.groupType),
          })),
        );
      },
    });
  }

  /** Describes groups of any type, by trying each supported type in order for the groups not yet found. */
  async describe(
    groupIds: readonly string[],
    options: DescribeGroupsOptions = {},
  ): Promise<Outcomes<string, GroupDescription>> {
    const call = new AdminCall(this.#scope, options);
    const found = new Map<string, Outcome<GroupDescription>>();
    let open = groupIds;
    for (const describe of [
      describeConsumerGroups,
      describeShareGroups,
      describeStreamsGroups,
      describeClassicGroups,
    ]) {
      if (open.length === 0) break;
      const isLast = describe === describeClassicGroups;
      const outcomes: Outcomes<string, GroupDescription> | undefined = await describe(call, open, options).catch(
        (error: unknown) => {
          if (!isLast && error instanceof KafkaError && error.is('UNSUPPORTED_BROKER')) return undefined;
          throw error;
        },
      );
      for (const [groupId, outcome] of outcomes ?? []) {
        if (isLast || outcome.ok || !outcome.error.is(...NOT_OF_THIS_TYPE)) found.set(groupId, outcome);
      }
      open = open.filter((groupId) => !found.has(groupId));
    }
    return new Outcomes(
      GROUP,
      groupIds.map((groupId) => [groupId, found.get(groupId)!]),
    );
  }

  /** Describes classic groups. A missing group fails with GROUP_ID_NOT_FOUND. */
  async describeClassic(
    groupIds: readonly string[],
    options: DescribeGroupsOptions = {},
  ): Promise<Outcomes<string, ClassicGroupDescription>> {
    return describeClassicGroups(new AdminCall(this.#scope, options), groupIds, options);
  }

  /** Describes groups of the consumer protocol (KIP-848). Requires Kafka 3.7. */
  async describeConsumer(
    groupIds: readonly string[],
    options: DescribeGroupsOptions = {},
  ): Promise<Outcomes<string, ConsumerGroupDescription>> {
    return describeConsumerGroups(new AdminCall(this.#scope, options), groupIds, options);
  }

  /** Describes share groups (KIP-932). Requires Kafka 4.1. */
  async describeShare(
    groupIds: readonly string[],
    options: DescribeGroupsOptions = {},
  ): Promise<Outcomes<string, ShareGroupDescription>> {
    return describeShareGroups(new AdminCall(this.#scope, options), groupIds, options);
  }

  /** Describes streams groups (KIP-1071). Requires Kafka 4.2. */
  async describeStreams(
    groupIds: readonly string[],
    options: DescribeGroupsOptions = {},
  ): Promise<Outcomes<string, StreamsGroupDescription>> {
    return describeStreamsGroups(new AdminCall(this.#scope, options), groupIds, options);
  }

  /** Deletes groups and their offsets. A group with members fails with NON_EMPTY_GROUP. */
  async delete(groupIds: readonly string[], options: CallOptions = {}): Promise<Outcomes<string, void>> {
    const call = new AdminCall(this.#scope, options);
    return execute<string, void>(call, {
      kind: GROUP,
      keys: groupIds,
      route: toCoordinators(call, 'group', (groupId) => groupId),
      request: async ({ target, keys }, tracker) => {
        const { body } = await call.request(target, DeleteGroups, { groupsNames: keys });
        for (const { groupId, errorCode } of body.results) tracker.complete(groupId, errorCode, null, noValue);
      },
    });
  }

  /** Returns committed offsets. Groups with the same coordinator share a request. */
  async listOffsets(
    queries: readonly GroupOffsetsQuery[],
    options: ListGroupOffsetsOptions = {},
  ): Promise<Outcomes<string, GroupOffsets>> {
    return listGroupOffsets(new AdminCall(this.#scope, options), queries, options);
  }

  /** Sets a group's offsets, creating the group if needed. Fails with UNKNOWN_MEMBER_ID while it has members. */
  async alterOffsets(
    groupId: string,
    offsets: readonly NewGroupOffset[],
    options: CallOptions = {},
  ): Promise<Outcomes<TopicPartition, void>> {
    return alterGroupOffsets(new AdminCall(this.#scope, options), groupId, offsets);
  }

  /** Deletes a group's offsets. Fails with GROUP_SUBSCRIBED_TO_TOPIC while a member consumes the topic. */
  async deleteOffsets(
    groupId: string,
    partitions: readonly TopicPartition[],
    options: CallOptions = {},
  ): Promise<Outcomes<TopicPartition, void>> {
    return deleteGroupOffsets(new AdminCall(this.#scope, options), groupId, partitions);
  }

  /** Removes members from a classic group. Their partitions are reassigned to the others. */
  async removeMembers(
    groupId: string,
    members: readonly MemberToRemove[],
    options: RemoveMembersOptions = {},
  ): Promise<Outcomes<MemberToRemove, void>> {
    return this.#remove(new AdminCall(this.#scope, options), groupId, members, options);
  }

  /** Removes all current members of a classic group. */
  async removeAllMembers(groupId: string, options: RemoveMembersOptions = {}): Promise<Outcomes<MemberToRemove, void>> {
    const call = new AdminCall(this.#scope, options);
    const { members } = (await describeClassicGroups(call, [groupId], {})).value(groupId);
    const all = members.map(({ memberId, groupInstanceId }) =>
      groupInstanceId === undefined ? { memberId } : { groupInstanceId },
    );
    return this.#remove(call, groupId, all, options);
  }

  #remove(
    call: AdminCall,
    groupId: string,
    members: readonly MemberToRemove[],
    options: RemoveMembersOptions,
  ): Promise<Outcomes<MemberToRemove, void>> {
    return execute<MemberToRemove, void>(call, {
      kind: MEMBER,
      keys: members,
      route: toCoordinators(call, 'group', () => groupId),
      request: async ({ target, keys }, tracker) => {
        const reason = options.reason ?? null;
        const leaving = keys.map((key) =>
          'memberId' in key
            ? { memberId: key.memberId, reason }
            : { memberId: '', groupInstanceId: key.groupInstanceId, reason },
        );
        const { body } = await call.request(
          target,
          LeaveGroup,
          { groupId, members: leaving },
          { versionMin: BATCHED_VERSION },
        );
        const rejection = KafkaError.ofCode(body.errorCode, GROUP.text(groupId));
        if (rejection !== undefined) return keys.forEach((key) => tracker.reject(key, rejection));
        for (const { memberId, groupInstanceId, errorCode } of body.members) {
          const key = groupInstanceId === null ? { memberId } : { groupInstanceId };
          tracker.complete(key, errorCode, null, noValue);
        }
      },
    });
  }
}

const WITH_STATES = 4;
const WITH_TYPES = 5;
const BATCHED_VERSION = 3;
/** GROUP_ID_NOT_FOUND means no group of this type. UNSUPPORTED_VERSION means that the type is disabled. */
const NOT_OF_THIS_TYPE = ['GROUP_ID_NOT_FOUND', 'UNSUPPORTED_VERSION', 'UNSUPPORTED_BROKER'] as const;

const MEMBER: KeyKind<MemberToRemove> = {
  id: (member) => ('memberId' in member ? `member ${member.memberId}` : `instance ${member.groupInstanceId}`),
  text: (member) => ('memberId' in member ? `member ${member.memberId}` : `static member ${member.groupInstanceId}`),
};
