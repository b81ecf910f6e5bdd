import { afterEach, describe, expect, it } from '@jest/globals';
import {
  ConsumerGroupHeartbeat,
  type ErrorName,
  Fetch,
  Heartbeat,
  JoinGroup,
  LeaveGroup,
  OffsetFetch,
  type ResponseOf,
  SyncGroup,
  encodeAssignment,
  errorCode,
} from '@trunkline/kafka-protocol';
import { HostileHarness, NO_LEAKS, OFFSET_MAX, TOPIC_ID } from '../../test/hostile-harness.js';
import { type GroupListener, GroupMember } from '../group/group-member.js';
import type { GroupOptions } from '../group/group-options.js';

const REQUESTS_MAX = 400;
const BUSY_LOOP_LIMIT = 3_000;
const GARBAGE = Uint8Array.of(0, 1, 255, 255, 127, 255, 255, 255, 9);

let harness: HostileHarness;
let member: GroupMember;
let assigned: number[];
let failures: string[];

afterEach(async () => {
  await harness.outcome(member.close(2_000), 30_000);
  expect(await harness.leaks()).toEqual(NO_LEAKS);
});

const code = (name: ErrorName) => ({ throttleTimeMs: 0, errorCode: errorCode(name) });

function joined(over: Partial<ResponseOf<typeof JoinGroup>> = {}): ResponseOf<typeof JoinGroup> {
  return {
    ...code('NONE'),
    generationId: 1,
    protocolType: 'consumer',
    protocolName: 'cooperative-sticky',
    leader: 'someone',
    skipAssignment: false,
    memberId: 'm-1',
    members: [],
    ...over,
  };
}

function synced(assignment: Uint8Array): ResponseOf<typeof SyncGroup> {
  return { ...code('NONE'), protocolType: 'consumer', protocolName: 'cooperative-sticky', assignment };
}

function assignment(topic: string, partitions: readonly number[]): Uint8Array {
  return encodeAssignment(0, { assignedPartitions: [{ topic, partitions }] });
}

/** Runs a member against the prepared broker for twenty seconds. */
async function live(prepare: (harness: HostileHarness) => void, options: Partial<GroupOptions> = {}): Promise<void> {
  harness = new HostileHarness();
  assigned = [];
  failures = [];
  let requests = 0;
  harness.broker().on(LeaveGroup, () => code('NONE'));
  harness.broker().on(Heartbeat, () => (requests++ > BUSY_LOOP_LIMIT ? 'silence' : code('NONE')));
  harness.broker().on(JoinGroup, () => (requests++ > BUSY_LOOP_LIMIT ? 'silence' : joined()));
  harness.broker().on(SyncGroup, () => (requests++ > BUSY_LOOP_LIMIT ? 'silence' : synced(assignment('t', [0]))));
  prepare(harness);
  await harness.client.connect();
  const listener: GroupListener = {
    onAssigned: (partitions) => void assigned.push(partitions.length),
    onRevoked: () => {},
    onLost: () => {},
    onFailed: (error) => void failures.push(error.code),
  };
  member = new GroupMember(harness.client.cluster, { groupId: 'g', topics: ['t'], ...options }, listener);
  await harness.run(20_000);
}

describe('a hostile classic group coordinator', () => {
  it.each([
    'UNKNOWN_MEMBER_ID',
    'MEMBER_ID_REQUIRED',
    'REBALANCE_IN_PROGRESS',
    'NOT_COORDINATOR',
    'COORDINATOR_LOAD_IN_PROGRESS',
    'ILLEGAL_GENERATION',
    'UNKNOWN_SERVER_ERROR',
    'INCONSISTENT_GROUP_PROTOCOL',
  ] as const)('that responds to every join with %s causes no busy loop', async (name) => {
    let requests = 0;
    await live(
      () => void harness.broker().on(JoinGroup, () => (requests++ > BUSY_LOOP_LIMIT ? 'silence' : joined(code(name)))),
    );
    expect(harness.heard.length).toBeLessThan(REQUESTS_MAX);
  });

  it.each(['REBALANCE_IN_PROGRESS', 'UNKNOWN_MEMBER_ID', 'ILLEGAL_GENERATION', 'FENCED_INSTANCE_ID'] as const)(
    'that responds to every sync with %s causes no busy loop',
    async (name) => {
      let requests = 0;
      await live(() => {
        harness
          .broker()
          .on(SyncGroup, () =>
            requests++ > BUSY_LOOP_LIMIT ? 'silence' : { ...synced(new Uint8Array(0)), ...code(name) },
          );
      });
      expect(harness.heard.length).toBeLessThan(REQUESTS_MAX);
    },
  );

  it.each(['REBALANCE_IN_PROGRESS', 'UNKNOWN_MEMBER_ID', 'ILLEGAL_GENERATION'] as const)(
    'that responds to every heartbeat with %s causes no busy loop',
    async (name) => {
      let requests = 0;
      await live(
        () => void harness.broker().on(Heartbeat, () => (requests++ > BUSY_LOOP_LIMIT ? 'silence' : code(name))),
      );
      expect(harness.heard.length).toBeLessThan(REQUESTS_MAX);
    },
  );

  it('that sends a malformed assignment leaves the member without partitions', async () => {
    await live(() => void harness.broker().on(SyncGroup, () => synced(GARBAGE)));
    expect(assigned.every((count) => count === 0)).toBe(true);
    expect(harness.heard.length).toBeLessThan(REQUESTS_MAX);
  });

  it('that assigns nonexistent partitions does not break the member', async () => {
    const partitions = [-1, 2_147_483_647, 5];
    await live(() => void harness.broker().on(SyncGroup, () => synced(assignment('nowhere', partitions))));
    expect(harness.heard.length).toBeLessThan(REQUESTS_MAX);
  });

  it('that sends the leader malformed subscriptions does not break it', async () => {
    await live(() => {
      harness.broker().on(JoinGroup, () =>
        joined({
          leader: 'm-1',
          members: [
            { memberId: 'm-1', groupInstanceId: null, metadata: GARBAGE },
            { memberId: 'm-2', groupInstanceId: null, metadata: new Uint8Array(0) },
          ],
        }),
      );
    });
    expect(harness.heard.length).toBeLessThan(REQUESTS_MAX);
  });

  it('that selects a protocol that was not offered does not break the member', async () => {
    await live(
      () => void harness.broker().on(JoinGroup, () => joined({ leader: 'm-1', protocolName: 'no such thing' })),
    );
    expect(harness.heard.length).toBeLessThan(REQUESTS_MAX);
  });

  it('that never responds does not delay close', async () => {
    await live(() => {
      for (const api of [JoinGroup, LeaveGroup, Heartbeat]) harness.broker().on(api, () => 'silence');
    });
    expect(await harness.outcome(member.close(1_000), 5_000)).toBeUndefined();
  });
});

describe('a hostile KIP-848 group coordinator', () => {
  const heartbeatResponse = (
    over: Partial<ResponseOf<typeof ConsumerGroupHeartbeat>>,
  ): ResponseOf<typeof ConsumerGroupHeartbeat> => ({
    ...code('NONE'),
    errorMessage: null,
    memberId: 'm',
    memberEpoch: 1,
    heartbeatIntervalMs: 5_000,
    assignment: null,
    ...over,
  });
  const topicPartitions = (partitions: readonly number[], topicId = TOPIC_ID) => ({
    topicPartitions: [{ topicId, partitions }],
  });

  it.each([
    ['a zero interval', heartbeatResponse({ heartbeatIntervalMs: 0, assignment: topicPartitions([0]) })],
    ['a negative interval', heartbeatResponse({ heartbeatIntervalMs: -7, assignment: topicPartitions([0]) })],
    ['a negative epoch', heartbeatResponse({ memberEpoch: -5, assignment: topicPartitions([0]) })],
    ['partitions that do not exist', heartbeatResponse({ assignment: topicPartitions([-1, 77, 2_147_483_647]) })],
    [
      'an unknown topic',
      heartbeatResponse({ assignment: topicPartitions([0], 'AAAAAAAAAAAAAAAAAAAAZQ' as typeof TOPIC_ID) }),
    ],
    [
      'the same partition a thousand times',
      heartbeatResponse({ assignment: topicPartitions(Array.from({ length: 1_000 }, () => 0)) }),
    ],
    ['FENCED_MEMBER_EPOCH', heartbeatResponse(code('FENCED_MEMBER_EPOCH'))],
    ['UNKNOWN_MEMBER_ID', heartbeatResponse(code('UNKNOWN_MEMBER_ID'))],
    ['NOT_COORDINATOR', heartbeatResponse(code('NOT_COORDINATOR'))],
    ['UNRELEASED_INSTANCE_ID', heartbeatResponse(code('UNRELEASED_INSTANCE_ID'))],
    ['UNKNOWN_SERVER_ERROR', heartbeatResponse(code('UNKNOWN_SERVER_ERROR'))],
    ['an unknown error code', heartbeatResponse({ errorCode: 31_999 })],
  ])('that responds to every heartbeat with %s causes no busy loop', async (_what, result) => {
    let requests = 0;
    await live(
      () => void harness.broker().on(ConsumerGroupHeartbeat, () => (requests++ > BUSY_LOOP_LIMIT ? 'silence' : result)),
      {
        protocol: 'consumer',
      },
    );
    expect(harness.heard.length).toBeLessThan(REQUESTS_MAX);
  });
});

describe('a hostile broker: committed offsets', () => {
  it.each([-5n, -(2n ** 63n), OFFSET_MAX])('of %s do not hang the member', async (committedOffset) => {
    await live(() => {
      harness.broker().on(OffsetFetch, () => {
        const partition = {
          partitionIndex: 0,
          committedOffset,
          committedLeaderEpoch: -9,
          metadata: null,
          errorCode: 0,
        };
        const topics = [{ name: 't', topicId: TOPIC_ID, partitions: [partition] }];
        return { throttleTimeMs: 0, groups: [{ groupId: 'g', topics, errorCode: 0 }], topics: [], errorCode: 0 };
      });
      harness.broker().on(Fetch, () => 'silence');
    });
    expect(await harness.outcome(member.committed([{ topic: 't', partition: 0 }]), 90_000)).not.toBe('hangs');
  });
});
