import { afterEach, beforeEach, describe, expect, it } from '@jest/globals';
import * as apis from '@trunkline/kafka-protocol';
import { ManualClock, type TestBroker, startTestBroker } from '@trunkline/test-support';
import {
  QUEUE,
  RawSession,
  WORKER,
  OTHER_WORKER,
  claim,
  createQueue,
  enqueue,
  errorOf,
  join,
} from './job-exchange-fixture.js';

let test: TestBroker;
let clock: ManualClock;
let session: RawSession;

beforeEach(async () => {
  clock = new ManualClock();
  test = await startTestBroker({ clock });
  session = new RawSession(test.connect());
});
afterEach(() => test.stop());

const groupId = `${QUEUE}.workers`;
const valueOf = async (operation: Parameters<RawSession['call']>[0]) => (await session.call(operation)).value;

describe('the move of a plain topic', () => {
  beforeEach(async () => {
    const topics = [{ name: QUEUE, numPartitions: 2, replicationFactor: 1, assignments: [], configs: [] }];
    await test.send(apis.CreateTopics, 7, { topics, timeoutMs: 5_000 });
  });

  async function take(): Promise<void> {
    await session.call({ hold: { holder: 'a', ms: 60_000 } });
    expect(await valueOf({ take: { holder: 'a', attemptId: WORKER } })).toBe(1);
  }

  it.each([
    { hold: { holder: '', ms: 1 } },
    { hold: { holder: 'a'.repeat(257), ms: 1 } },
    { hold: { holder: 'a', ms: 0 } },
    { hold: { holder: 'a', ms: 3_600_001 } },
    { take: { holder: '', attemptId: WORKER } },
    { stage: {}, partition: 1 },
    { stage: {}, finish: {} },
  ])('rejects the call %j', async (operation) => {
    expect(errorOf(await session.call(operation))).toBe('INVALID_REQUEST');
  });

  it('confirms a repeated take, but not another one', async () => {
    await take();
    expect({
      repeated: await valueOf({ take: { holder: 'a', attemptId: WORKER } }),
      other: await valueOf({ take: { holder: 'a', attemptId: OTHER_WORKER } }),
    }).toEqual({ repeated: 1, other: 0 });
  });

  it('survives AlterConfigs, and is forgotten when an operator removes the mark', async () => {
    const alter = (configs: { name: string; value: string }[]) =>
      test.send(apis.AlterConfigs, 2, {
        resources: [{ resourceType: 2, resourceName: QUEUE, configs }],
        validateOnly: false,
      });
    const stage = async () => apis.JOB_MOVE_STAGES[await valueOf({ stage: {} })];
    await take();
    await alter([{ name: 'retention.ms', value: '1000' }]);
    expect(await stage()).toBe('importing');
    await alter([{ name: 'trunkline.job.store', value: 'false' }]);
    expect(await stage()).toBe('log');
  });
});

it('fences a member that owned partitions before its topic became a queue', async () => {
  await test.send(apis.FindCoordinator, 3, { key: groupId, keyType: 0 });
  const subscription = Buffer.concat([
    Buffer.from([0, 0, 0, 0, 0, 1, 0, QUEUE.length]),
    Buffer.from(QUEUE),
    Buffer.from([255, 255, 255, 255]),
  ]);
  const protocols = [{ name: 'range', metadata: subscription }];
  const timeouts = { sessionTimeoutMs: 60_000, rebalanceTimeoutMs: 60_000 };
  const joining = test
    .connect()
    .send(apis.JoinGroup, 3, { groupId, memberId: '', protocolType: 'consumer', protocols, ...timeouts });
  const ticking = setInterval(() => clock.advance(500), 5);
  const { memberId, generationId } = await joining.finally(() => clearInterval(ticking));
  const member = { groupId, memberId, generationId };
  await test.send(apis.SyncGroup, 2, { ...member, assignments: [] });
  expect(errorOf(await test.send(apis.Heartbeat, 2, member))).toBe('NONE');

  await createQueue(test);
  const topics = [{ name: QUEUE, partitions: [{ partitionIndex: 0, committedOffset: 1n, committedMetadata: '' }] }];
  const commit = await test.send(apis.OffsetCommit, 6, { ...member, generationIdOrMemberEpoch: generationId, topics });
  expect({
    heartbeat: errorOf(await test.send(apis.Heartbeat, 2, member)),
    commit: errorOf(commit.topics[0]!.partitions[0]!),
  }).toEqual({ heartbeat: 'UNKNOWN_MEMBER_ID', commit: 'UNKNOWN_MEMBER_ID' });
});

describe('a watch', () => {
  beforeEach(() => createQueue(test));

  it('fails when the queue is disowned', async () => {
    const watch = session.start({ watchQueue: {} });
    expect(await valueOf({ disown: {} })).toBe(1);
    expect(errorOf(await session.next(watch))).toBe('INVALID_TOPIC_EXCEPTION');
  });

  it('ends once a job has been leased', async () => {
    const watch = session.start({ watchQueue: {} });
    await enqueue(test, { value: 'a' });
    await session.call(join());
    expect(session.results.get(watch)).toBeUndefined();
    await session.call(claim());
    clock.advance(1_000);
    await session.counts();
    expect(errorOf(await session.next(watch))).toBe('NONE');
  });
});
