import { type Uuid, utf8 } from '@trunkline/kernel';
import {
  Heartbeat,
  JoinGroup,
  LeaveGroup,
  OffsetCommit,
  OffsetFetch,
  SyncGroup,
  encodeBody,
  ConsumerProtocolSubscription,
  errorName,
} from '@trunkline/kafka-protocol';
import { concatBytes } from '@trunkline/kernel';
import { type TestBroker, type TestBrokerOptions, startTestBroker } from '@trunkline/test-support';
import type { Sender } from './data-fixture.js';

export const NO_ID = 'AAAAAAAAAAAAAAAAAAAAAA' as Uuid;

/** Starts a broker for group tests, with few `__consumer_offsets` partitions and a ready coordinator. */
export async function startGroupBroker(options: TestBrokerOptions = {}): Promise<TestBroker> {
  const config = { 'offsets.topic.num.partitions': '3', 'auto.create.topics.enable': 'false', ...options.config };
  const broker = await startTestBroker({ ...options, config });
  await broker.broker.components.groups.find('g', 'PLAINTEXT');
  return broker;
}

/** Encodes the JoinGroup metadata of a consumer in version 0 of the consumer protocol. */
export function subscription(topics: readonly string[]): Uint8Array {
  const body = concatBytes(encodeBody(ConsumerProtocolSubscription, 0, { topics: [...topics], userData: null }));
  return concatBytes([new Uint8Array(2), body]);
}

export interface JoinOptions {
  readonly version?: number;
  readonly group?: string;
  readonly memberId?: string;
  readonly instanceId?: string | null;
  readonly sessionTimeoutMs?: number;
  readonly rebalanceTimeoutMs?: number;
  readonly protocolType?: string;
  readonly protocols?: readonly { readonly name: string; readonly metadata: Uint8Array }[];
}

/** Sends one JoinGroup request and returns the response with its error name. */
export async function join(sender: Sender, options: JoinOptions = {}) {
  const version = options.version ?? 3;
  const response = await sender.send(JoinGroup, version, {
    groupId: options.group ?? 'g',
    sessionTimeoutMs: options.sessionTimeoutMs ?? 10_000,
    rebalanceTimeoutMs: options.rebalanceTimeoutMs ?? 20_000,
    memberId: options.memberId ?? '',
    ...(version >= 5 ? { groupInstanceId: options.instanceId ?? null } : {}),
    protocolType: options.protocolType ?? 'consumer',
    protocols: [...(options.protocols ?? [{ name: 'range', metadata: subscription(['t']) }])],
  });
  return { ...response, error: errorName(response.errorCode) };
}

/** Joins the group, obtaining a member id first if the version requires one. */
export async function joinFully(sender: Sender, options: JoinOptions = {}) {
  const first = await join(sender, options);
  return first.error === 'MEMBER_ID_REQUIRED' ? join(sender, { ...options, memberId: first.memberId }) : first;
}

export interface MemberOptions {
  readonly version?: number;
  readonly group?: string;
  readonly generationId: number;
  readonly memberId: string;
  readonly instanceId?: string | null;
}

export async function sync(sender: Sender, options: MemberOptions, assignments: Readonly<Record<string, string>> = {}) {
  const version = options.version ?? 3;
  const response = await sender.send(SyncGroup, version, {
    groupId: options.group ?? 'g',
    generationId: options.generationId,
    memberId: options.memberId,
    ...(version >= 3 ? { groupInstanceId: options.instanceId ?? null } : {}),
    ...(version >= 5 ? { protocolType: 'consumer', protocolName: 'range' } : {}),
    assignments: Object.entries(assignments).map(([memberId, text]) => ({ memberId, assignment: utf8(text) })),
  });
  return { ...response, error: errorName(response.errorCode), text: new TextDecoder().decode(response.assignment) };
}

export async function heartbeat(sender: Sender, options: MemberOptions): Promise<string> {
  const version = options.version ?? 3;
  const { errorCode } = await sender.send(Heartbeat, version, {
    groupId: options.group ?? 'g',
    generationId: options.generationId,
    memberId: options.memberId,
    ...(version >= 3 ? { groupInstanceId: options.instanceId ?? null } : {}),
  });
  return errorName(errorCode);
}

export async function leave(sender: Sender, memberId: string, group = 'g', version = 2): Promise<string> {
  const members = [{ memberId, groupInstanceId: null }];
  const response = await sender.send(
    LeaveGroup,
    version,
    version < 3 ? { groupId: group, memberId } : { groupId: group, members },
  );
  return errorName(response.errorCode !== 0 ? response.errorCode : (response.members[0]?.errorCode ?? 0));
}

export interface CommitOptions {
  readonly version?: number;
  readonly group?: string;
  readonly generationId?: number;
  readonly memberId?: string;
  readonly retentionMs?: number;
  readonly leaderEpoch?: number;
  readonly metadata?: string | null;
}

/** Commits one offset per partition (keyed as `t/0`) and returns the error names in the same order. */
export async function commit(
  sender: Sender,
  offsets: Readonly<Record<string, number>>,
  options: CommitOptions = {},
): Promise<string[]> {
  const version = options.version ?? 8;
  const response = await sender.send(OffsetCommit, version, {
    groupId: options.group ?? 'g',
    generationIdOrMemberEpoch: options.generationId ?? -1,
    memberId: options.memberId ?? '',
    ...(version <= 4 ? { retentionTimeMs: BigInt(options.retentionMs ?? -1) } : {}),
    topics: Object.entries(offsets).map(([partition, offset]) => ({
      name: partition.split('/')[0]!,
      partitions: [
        {
          partitionIndex: Number(partition.split('/')[1]),
          committedOffset: BigInt(offset),
          ...(version >= 6 ? { committedLeaderEpoch: options.leaderEpoch ?? -1 } : {}),
          committedMetadata: options.metadata === undefined ? '' : options.metadata,
        },
      ],
    })),
  });
  return response.topics.flatMap(({ partitions }) => partitions.map(({ errorCode }) => errorName(errorCode)));
}

/** Returns a group's committed offset for a partition using OffsetFetch v7, or the name of the group's error. */
export async function fetchOffset(sender: Sender, partition: string, group = 'g') {
  const [name = '', index = '0'] = partition.split('/');
  const topics = [{ name, partitionIndexes: [Number(index)] }];
  const response = await sender.send(OffsetFetch, 7, { groupId: group, topics, requireStable: true });
  if (response.errorCode !== 0) return errorName(response.errorCode);
  const { committedOffset, committedLeaderEpoch, metadata } = response.topics[0]!.partitions[0]!;
  return { offset: Number(committedOffset), leaderEpoch: committedLeaderEpoch, metadata };
}
