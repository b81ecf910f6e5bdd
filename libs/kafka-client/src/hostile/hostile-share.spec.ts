import { afterEach, describe, expect, it } from '@jest/globals';
import { crc32c } from '@trunkline/platform';
import {
  type ErrorName,
  type ResponseOf,
  ShareAcknowledge,
  ShareFetch,
  ShareGroupHeartbeat,
  errorCode,
} from '@trunkline/kafka-protocol';
import { buildBatch } from '@trunkline/kafka-records';
import { HostileHarness, NO_LEAKS, TOPIC_ID } from '../../test/hostile-harness.js';
import { KafkaError } from '../error.js';
import { ShareConsumer } from '../share/share-consumer.js';
import type { ShareConsumerOptions } from '../share/share-options.js';

const REQUESTS_MAX = 200;
const BUSY_LOOP_LIMIT = 2_000;
const TEN_SECONDS = 10_000;

type Fetched = ResponseOf<typeof ShareFetch>;
type PartitionResult = Partial<Fetched['responses'][number]['partitions'][number]>;

let harness: HostileHarness;
let consumer: ShareConsumer;

afterEach(async () => {
  await harness.outcome(consumer.close(), 30_000);
  expect(await harness.leaks()).toEqual(NO_LEAKS);
});

const code = (name: ErrorName) => ({ throttleTimeMs: 0, errorCode: errorCode(name), errorMessage: null });

function heartbeatResponse(
  over: Partial<ResponseOf<typeof ShareGroupHeartbeat>> = {},
): ResponseOf<typeof ShareGroupHeartbeat> {
  const assignment = { topicPartitions: [{ topicId: TOPIC_ID, partitions: [0] }] };
  return { ...code('NONE'), memberId: null, memberEpoch: 1, heartbeatIntervalMs: 5_000, assignment, ...over };
}

function fetched(result: PartitionResult = {}, over: Partial<Fetched> = {}): Fetched {
  const partition = {
    partitionIndex: 0,
    errorCode: 0,
    acknowledgeErrorCode: 0,
    currentLeader: { leaderId: -1, leaderEpoch: -1 },
    records: new Uint8Array(0),
    acquiredRecords: [],
    ...result,
  };
  const responses = [{ topicId: TOPIC_ID, partitions: [partition] }];
  return { ...code('NONE'), acquisitionLockTimeoutMs: 30_000, responses, nodeEndpoints: [], ...over };
}

const acquired = (firstOffset: bigint, lastOffset: bigint) => ({ firstOffset, lastOffset, deliveryCount: 1 });
const BATCH = buildBatch([{ key: null, value: new Uint8Array(1), timestampMs: 1 }], { crc32c });

/** Starts a share consumer against a broker with this fetch behaviour. */
async function start(
  respond: (time: number) => Fetched | 'silence' | 'hang up' = () => fetched(),
  options: Partial<ShareConsumerOptions> = {},
): Promise<ShareConsumer> {
  harness = new HostileHarness();
  let time = 0;
  harness.broker().on(ShareFetch, () => (time > BUSY_LOOP_LIMIT ? 'silence' : respond(time++)));
  harness.broker().on(ShareAcknowledge, () => ({
    ...code('NONE'),
    acquisitionLockTimeoutMs: 30_000,
    responses: [],
    nodeEndpoints: [],
  }));
  harness
    .broker()
    .on(ShareGroupHeartbeat, ({ memberEpoch }) =>
      time++ > BUSY_LOOP_LIMIT
        ? 'silence'
        : heartbeatResponse(memberEpoch === -1 ? { memberEpoch: -1, assignment: null } : {}),
    );
  await harness.client.connect();
  consumer = new ShareConsumer(harness.client.cluster, { groupId: 'g', requestTimeoutMs: 1_000, ...options });
  consumer.subscribe(['t']);
  return consumer;
}

/** Polls for ten seconds and returns a bounded list of offsets and error codes. */
async function tenSeconds(): Promise<(number | string)[]> {
  const log: (number | string)[] = [];
  const untilMs = harness.clock.monotonicMs() + TEN_SECONDS;
  while (harness.clock.monotonicMs() < untilMs && log.length < 50) {
    const records = await harness.outcome(consumer.poll(untilMs - harness.clock.monotonicMs()), TEN_SECONDS + 1_000);
    if (typeof records === 'string') log.push(records);
    else log.push(...records.map(({ offset }) => offset));
  }
  return log;
}

describe('a hostile share group broker', () => {
  it.each([
    ['a zero interval', heartbeatResponse({ heartbeatIntervalMs: 0 })],
    ['a negative interval', heartbeatResponse({ heartbeatIntervalMs: -1 })],
    ['a negative epoch', heartbeatResponse({ memberEpoch: -7 })],
    ['no partitions', heartbeatResponse({ assignment: { topicPartitions: [] } })],
    [
      'an unknown topic',
      heartbeatResponse({
        assignment: { topicPartitions: [{ topicId: 'AAAAAAAAAAAAAAAAAAAAZQ' as typeof TOPIC_ID, partitions: [0] }] },
      }),
    ],
    [
      'partitions that do not exist',
      heartbeatResponse({ assignment: { topicPartitions: [{ topicId: TOPIC_ID, partitions: [-1, 7, 2 ** 31 - 1] }] } }),
    ],
    ['FENCED_MEMBER_EPOCH', heartbeatResponse(code('FENCED_MEMBER_EPOCH'))],
    ['UNKNOWN_MEMBER_ID', heartbeatResponse(code('UNKNOWN_MEMBER_ID'))],
    ['NOT_COORDINATOR', heartbeatResponse(code('NOT_COORDINATOR'))],
    ['COORDINATOR_LOAD_IN_PROGRESS', heartbeatResponse(code('COORDINATOR_LOAD_IN_PROGRESS'))],
  ])('that responds to every heartbeat with %s causes no busy loop', async (_what, result) => {
    await start();
    let time = 0;
    harness.broker().on(ShareGroupHeartbeat, () => (time++ > BUSY_LOOP_LIMIT ? 'silence' : result));
    await tenSeconds();
    expect(harness.heard.length).toBeLessThan(2 * REQUESTS_MAX);
  });

  it('that rejects the group fails every poll', async () => {
    await start();
    harness.broker().on(ShareGroupHeartbeat, () => heartbeatResponse(code('GROUP_AUTHORIZATION_FAILED')));
    expect(await harness.outcome(consumer.poll(1_000))).toBe('GROUP_AUTHORIZATION_FAILED');
    expect(await harness.outcome(consumer.poll(1_000))).toBe('GROUP_AUTHORIZATION_FAILED');
    expect(harness.count(ShareGroupHeartbeat)).toBe(1);
  });

  it('that returns empty fetches immediately causes no busy loop', async () => {
    await start();
    expect(await tenSeconds()).toEqual([]);
    expect(harness.count(ShareFetch)).toBeLessThan(REQUESTS_MAX);
  });

  it.each([
    'SHARE_SESSION_NOT_FOUND',
    'INVALID_SHARE_SESSION_EPOCH',
    'SHARE_SESSION_LIMIT_REACHED',
    'UNKNOWN_SERVER_ERROR',
    'INVALID_REQUEST',
  ] as const)('that fails every session with %s causes no busy loop', async (name) => {
    await start(() => fetched({}, { ...code(name), responses: [] }));
    await tenSeconds();
    expect(harness.heard.length).toBeLessThan(REQUESTS_MAX);
  });

  it.each(['NOT_LEADER_OR_FOLLOWER', 'UNKNOWN_TOPIC_ID', 'CORRUPT_MESSAGE', 'UNKNOWN_SERVER_ERROR'] as const)(
    'that always reports %s for the partition causes no busy loop',
    async (name) => {
      await start((time) =>
        fetched({ errorCode: errorCode(name), currentLeader: { leaderId: 1, leaderEpoch: time + 2 } }),
      );
      await tenSeconds();
      expect(harness.heard.length).toBeLessThan(2 * REQUESTS_MAX);
    },
  );

  it.each([
    ['inverted ranges', [acquired(5n, 4n)]],
    ['overlaps', [acquired(0n, 5n), acquired(3n, 9n)]],
    ['negative offsets', [acquired(-3n, 2n)]],
    ['impossible offsets', [acquired(0n, 2n ** 63n - 1n)]],
  ])('that acquires records with %s causes PROTOCOL_VIOLATION', async (_what, acquiredRecords) => {
    await start((time) => (time === 1 ? fetched({ acquiredRecords, records: BATCH }) : fetched()));
    expect(await tenSeconds()).toEqual(['PROTOCOL_VIOLATION']);
  });

  it('that acquires 2^52 offsets without a record costs no memory and causes no busy loop', async () => {
    await start(() => fetched({ acquiredRecords: [acquired(0n, 2n ** 52n)] }));
    expect(await tenSeconds()).toEqual([]);
    expect(harness.count(ShareFetch)).toBeLessThan(REQUESTS_MAX);
  });

  it('that sends corrupt batches fails each poll, and the records are released', async () => {
    const broken = BATCH.slice();
    broken[broken.length - 1]! ^= 1;
    await start((time) => (time < 3 ? fetched({ acquiredRecords: [acquired(0n, 0n)], records: broken }) : fetched()));
    const log = await tenSeconds();
    expect(new Set(log)).toEqual(new Set(['CORRUPT_MESSAGE']));
    const released = harness.heard.filter(({ body }) => JSON.stringify(body, texts).includes('"acknowledgeTypes":[2]'));
    expect(released.length).toBeGreaterThan(0);
  });

  it('that omits acknowledgement results causes an error result', async () => {
    const results: string[] = [];
    await start((time) => (time < 2 ? fetched({ acquiredRecords: [acquired(0n, 0n)], records: BATCH }) : fetched()), {
      onAcknowledged: (some) => void results.push(...some.map(({ error }) => error?.code ?? 'ok')),
    });
    await harness.outcome(consumer.poll(1_000));
    expect(await harness.outcome(consumer.commit(), 5_000)).toMatchObject([
      { error: { code: 'UNKNOWN_SERVER_ERROR' } },
    ]);
    expect(results).toEqual(['UNKNOWN_SERVER_ERROR']);
  });

  it('that never responds to an acknowledgement does not hang commit or close', async () => {
    await start((time) => (time < 2 ? fetched({ acquiredRecords: [acquired(0n, 0n)], records: BATCH }) : fetched()), {
      closeTimeoutMs: 2_000,
      requestTimeoutMs: 60_000,
    });
    harness.broker().on(ShareAcknowledge, () => 'silence');
    await harness.outcome(consumer.poll(1_000));
    expect(await harness.outcome(consumer.commit({ timeoutMs: 1_000 }), 2_000)).toBe('TIMED_OUT');
    expect(await harness.outcome(consumer.close(), 2_500)).toBeUndefined();
  });

  it('that disconnects on every fetch is retried with backoff', async () => {
    await start(() => 'hang up');
    await tenSeconds();
    expect(harness.count(ShareFetch)).toBeLessThan(REQUESTS_MAX);
  });

  it('that throttles for years is retried after a minute', async () => {
    await start(() => fetched({}, { throttleTimeMs: 2 ** 31 - 1 }));
    await tenSeconds();
    expect(harness.count(ShareFetch)).toBe(1);
    await harness.run(50_000);
    await tenSeconds();
    expect(harness.count(ShareFetch)).toBeGreaterThan(1);
  });
});

describe('a share consumer', () => {
  it('rejects invalid calls with clear messages', async () => {
    await start();
    const messageOf = async (act: () => unknown): Promise<string> => {
      try {
        await act();
        return 'taken';
      } catch (reason) {
        return reason instanceof KafkaError ? reason.message : String(reason);
      }
    };
    expect(await messageOf(() => consumer.subscribe([]))).toMatch(/MISUSE.*pass at least one/);
    const polling = consumer.poll(100);
    expect(await messageOf(() => consumer.poll(100))).toMatch(/MISUSE.*another poll is in progress/);
    await harness.outcome(polling);
    const signal = AbortSignal.abort();
    expect(await messageOf(() => consumer.poll(100, { signal }))).toMatch(/ABORTED/);
    consumer.unsubscribe();
    expect(await messageOf(() => consumer.poll(100))).toMatch(/MISUSE.*call subscribe/);
    await harness.outcome(consumer.close());
    expect(await messageOf(() => consumer.poll(100))).toMatch(/CLOSED/);
    expect(await messageOf(() => consumer.commit())).toMatch(/CLOSED/);
  });

  it('rejects a pending poll with CLOSED on close, and closes idempotently', async () => {
    await start();
    const polling = harness.outcome(consumer.poll(60_000));
    await harness.run(100);
    expect(await harness.outcome(Promise.all([consumer.close(), consumer.close()]), 3_000)).toHaveLength(2);
    expect(await polling).toBe('CLOSED');
  });

  it('rejects a pending poll when its signal is aborted', async () => {
    await start();
    const stop = new AbortController();
    const polling = harness.outcome(consumer.poll(60_000, { signal: stop.signal }));
    await harness.run(100);
    stop.abort();
    expect(await polling).toBe('ABORTED');
  });

  it('continues if onAcknowledged throws', async () => {
    await start((time) => (time < 2 ? fetched({ acquiredRecords: [acquired(0n, 0n)], records: BATCH }) : fetched()), {
      onAcknowledged: () => {
        throw new Error('a handler that fails');
      },
    });
    await harness.outcome(consumer.poll(1_000));
    expect(await harness.outcome(consumer.commit(), 5_000)).toHaveLength(1);
  });
});

function texts(_key: string, value: unknown): unknown {
  return typeof value === 'bigint' ? Number(value) : value;
}
