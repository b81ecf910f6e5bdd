import { afterEach, describe, expect, it } from '@jest/globals';
import type { Epoch, Offset } from '@trunkline/kernel';
import { compression, crc32c } from '@trunkline/platform';
import {
  type ErrorName,
  Fetch,
  ListOffsets,
  OffsetForLeaderEpoch,
  type RequestOf,
  type ResponseOf,
  errorCode,
} from '@trunkline/kafka-protocol';
import { RecordBatch, buildBatch } from '@trunkline/kafka-records';
import { HostileHarness, NO_LEAKS, OFFSET_MAX, TOPIC_ID } from '../../test/hostile-harness.js';
import { Consumer } from '../consumer/consumer.js';
import type { ConsumerOptions } from '../consumer/consumer-options.js';
import { KafkaError } from '../error.js';

/** The most fetches allowed in ten seconds when every response is empty. */
const FETCHES_MAX = 150;
const TEN_SECONDS = 10_000;
const BUSY_LOOP_LIMIT = 2_000;

type PartitionResult = Partial<ResponseOf<typeof Fetch>['responses'][number]['partitions'][number]>;

let harness: HostileHarness;
let consumer: Consumer | undefined;

afterEach(async () => {
  const closing = consumer?.close();
  await harness.run(1_000);
  await closing;
  consumer = undefined;
  expect(await harness.leaks()).toEqual(NO_LEAKS);
});

function batchAt(baseOffset: number, values: readonly string[] = ['a'], gzip = false): Uint8Array {
  const records = values.map((value) => ({ key: null, value: new TextEncoder().encode(value), timestampMs: 1 }));
  const bytes = buildBatch(records, { crc32c, ...(gzip && { compression: 'gzip', codecs: compression }) });
  RecordBatch.parse(bytes).assign(baseOffset as Offset, 1 as Epoch);
  return bytes;
}

function fetchResponse(
  result: PartitionResult,
  over: Partial<ResponseOf<typeof Fetch>> = {},
): ResponseOf<typeof Fetch> {
  const partition = {
    partitionIndex: 0,
    errorCode: 0,
    highWatermark: 100n,
    lastStableOffset: 100n,
    logStartOffset: 0n,
    abortedTransactions: null,
    records: new Uint8Array(0),
    ...result,
  };
  const responses = [{ topicId: TOPIC_ID, topic: 't', partitions: [partition] }];
  return { throttleTimeMs: 0, errorCode: 0, sessionId: 0, responses, ...over };
}

/** Consumes topic t from `offset`, while the broker responds to each fetch with the given function. */
async function read(
  respond: (request: RequestOf<typeof Fetch>, time: number) => ResponseOf<typeof Fetch>,
  options: ConsumerOptions & { readonly offset?: number } = {},
): Promise<Consumer> {
  const { offset = 5, ...others } = options;
  harness = new HostileHarness();
  let time = 0;
  // A busy loop is cut off, so that the test counts it instead of hanging.
  harness.broker().on(Fetch, (request) => (time > BUSY_LOOP_LIMIT ? 'silence' : respond(request, time++)));
  harness.broker().on(ListOffsets, () => offsets(100n));
  await harness.client.connect();
  consumer = new Consumer(harness.client.cluster, { ...others });
  await consumer.assign([{ topic: 't', partition: 0, offset }]);
  return consumer;
}

function offsets(offset: bigint, code: ErrorName = 'NONE'): ResponseOf<typeof ListOffsets> {
  const partitions = [{ partitionIndex: 0, errorCode: errorCode(code), timestamp: -1n, offset, leaderEpoch: 1 }];
  return { throttleTimeMs: 0, topics: [{ name: 't', partitions }] };
}

/** Polls for ten seconds and returns a bounded list of values and error codes. */
async function tenSeconds(reader: Consumer): Promise<string[]> {
  const log: string[] = [];
  const untilMs = harness.clock.monotonicMs() + TEN_SECONDS;
  while (harness.clock.monotonicMs() < untilMs && log.length < 50) {
    const polling = reader.poll(untilMs - harness.clock.monotonicMs());
    const records = await harness.outcome(polling, TEN_SECONDS + 1_000);
    if (typeof records === 'string') log.push(records);
    else {
      try {
        for (const record of records) log.push(new TextDecoder().decode(record.value!));
      } catch (reason) {
        log.push(reason instanceof KafkaError ? reason.code : String(reason));
      }
    }
  }
  return log;
}

describe('a hostile broker: fetch responses', () => {
  it('that are immediate and empty cause no busy loop', async () => {
    const reader = await read(() => fetchResponse({}));
    expect(await tenSeconds(reader)).toEqual([]);
    expect(harness.count(Fetch)).toBeLessThan(FETCHES_MAX);
  });

  it('that omit the partition cause no busy loop', async () => {
    const reader = await read(() => fetchResponse({}, { responses: [] }));
    expect(await tenSeconds(reader)).toEqual([]);
    expect(harness.count(Fetch)).toBeLessThan(FETCHES_MAX);
  });

  it.each([
    ['NOT_LEADER_OR_FOLLOWER'],
    ['FENCED_LEADER_EPOCH'],
    ['UNKNOWN_LEADER_EPOCH'],
    ['UNKNOWN_TOPIC_ID'],
    ['KAFKA_STORAGE_ERROR'],
    ['OFFSET_NOT_AVAILABLE'],
    ['UNKNOWN_SERVER_ERROR'],
  ] as const)('that always report %s are retried with backoff', async (code) => {
    const reader = await read(() => fetchResponse({ errorCode: errorCode(code) }));
    await tenSeconds(reader);
    expect(harness.count(Fetch)).toBeLessThan(FETCHES_MAX);
    expect(harness.heard.length).toBeLessThan(3 * FETCHES_MAX);
  });

  it('with an unknown error code fail or are retried with backoff', async () => {
    const reader = await read(() => fetchResponse({ errorCode: 31_999 }));
    await tenSeconds(reader);
    expect(harness.heard.length).toBeLessThan(3 * FETCHES_MAX);
  });

  it.each(['FETCH_SESSION_ID_NOT_FOUND', 'INVALID_FETCH_SESSION_EPOCH', 'FETCH_SESSION_TOPIC_ID_ERROR'] as const)(
    'that always report %s are retried with backoff',
    async (code) => {
      const reader = await read(() => fetchResponse({}, { errorCode: errorCode(code), responses: [] }));
      await tenSeconds(reader);
      expect(harness.count(Fetch)).toBeLessThan(FETCHES_MAX);
    },
  );

  it('that keep naming a leader with a later epoch are retried with backoff', async () => {
    const reader = await read((_request, time) =>
      fetchResponse({
        errorCode: errorCode('NOT_LEADER_OR_FOLLOWER'),
        currentLeader: { leaderId: 1, leaderEpoch: time + 2 },
      }),
    );
    await tenSeconds(reader);
    expect(harness.count(Fetch)).toBeLessThan(FETCHES_MAX);
  });

  it('that name a nonexistent leader are retried with backoff', async () => {
    const reader = await read((_request, time) =>
      fetchResponse(
        { errorCode: errorCode('NOT_LEADER_OR_FOLLOWER'), currentLeader: { leaderId: 77, leaderEpoch: time + 2 } },
        { nodeEndpoints: [{ nodeId: 77, host: 'nowhere', port: 1, rack: null }] },
      ),
    );
    await tenSeconds(reader);
    expect(harness.heard.length).toBeLessThan(3 * FETCHES_MAX);
    expect(harness.brokers.dialled.length).toBeLessThan(100);
  });

  it('that name a nonexistent preferred replica are retried with backoff', async () => {
    const reader = await read(() => fetchResponse({ preferredReadReplica: 55 }), { clientRack: 'r' });
    await tenSeconds(reader);
    expect(harness.heard.length).toBeLessThan(3 * FETCHES_MAX);
  });

  it('with only records below the position fail and deliver nothing', async () => {
    const reader = await read(() => fetchResponse({ records: batchAt(0) }));
    expect(await tenSeconds(reader)).toEqual(['PROTOCOL_VIOLATION']);
    expect(harness.count(Fetch)).toBeLessThan(FETCHES_MAX);
  });

  it('that repeat the same records deliver them once', async () => {
    const reader = await read(() => fetchResponse({ records: batchAt(5, ['once']) }));
    expect(await tenSeconds(reader)).toEqual(['once', 'PROTOCOL_VIOLATION']);
  });

  it.each([
    ['a checksum mismatch', (bytes: Uint8Array) => bytes.fill(0x55, bytes.length - 1), 'CORRUPT_MESSAGE'],
    ['an unknown magic byte', (bytes: Uint8Array) => bytes.fill(9, 16, 17), 'CORRUPT_MESSAGE'],
    ['a negative length', (bytes: Uint8Array) => bytes.fill(0xff, 8, 12), 'CORRUPT_MESSAGE'],
    ['a length beyond the response', (bytes: Uint8Array) => bytes.fill(0x7f, 8, 12), 'PROTOCOL_VIOLATION'],
  ])('with %s fail with an error', async (_what, broken, code) => {
    const reader = await read(() => fetchResponse({ records: broken(batchAt(5)) }));
    expect(await tenSeconds(reader)).toEqual([code]);
    expect(harness.count(Fetch)).toBeLessThan(FETCHES_MAX);
  });

  it('with a batch that claims 2^31 - 1 records fail with an error', async () => {
    const bogus = batchAt(5);
    new DataView(bogus.buffer, bogus.byteOffset).setInt32(57, 2_147_483_647);
    const reader = await read(() => fetchResponse({ records: bogus }), { checkCrcs: false });
    expect(await tenSeconds(reader)).toContain('CORRUPT_MESSAGE');
    expect(harness.count(Fetch)).toBeLessThan(FETCHES_MAX);
  });

  it('with a decompression bomb fail at the limit', async () => {
    const bomb = batchAt(5, ['x'.repeat(4_000_000)], true);
    const reader = await read(() => fetchResponse({ records: bomb }), { maxDecompressedBytes: 100_000 });
    expect((await tenSeconds(reader))[0]).toBe('MESSAGE_TOO_LARGE');
  });

  it('with impossible offsets fail with an error', async () => {
    const far = batchAt(5);
    new DataView(far.buffer, far.byteOffset).setBigInt64(0, OFFSET_MAX - 3n);
    const reader = await read(() => fetchResponse({ records: far }));
    expect(await tenSeconds(reader)).toEqual(['CORRUPT_MESSAGE']);
  });

  it('with extreme watermarks still deliver their records', async () => {
    const marks = [-1n, -(2n ** 63n), OFFSET_MAX];
    const reader = await read((_request, time) => {
      const mark = marks[time % 3]!;
      const result = { highWatermark: mark, lastStableOffset: mark, logStartOffset: mark };
      return fetchResponse({ ...result, records: time < 3 ? batchAt(5 + time, [`${time}`]) : new Uint8Array(0) });
    });
    expect(await tenSeconds(reader)).toEqual(['0', '1', '2']);
  });

  it('with unrequested partitions are ignored', async () => {
    const reader = await read(({ topics }) => {
      const requests = fetchResponse({});
      const [response] = requests.responses;
      const others = [1, 2_147_483_647, -1].map((partitionIndex) => ({ ...response!.partitions[0]!, partitionIndex }));
      return { ...requests, responses: topics.length === 0 ? [] : [{ ...response!, partitions: others }] };
    });
    expect(await tenSeconds(reader)).toEqual([]);
    expect(harness.count(Fetch)).toBeLessThan(FETCHES_MAX);
  });

  it('with a throttle time of years delay fetching by one minute', async () => {
    const reader = await read((_request, time) =>
      fetchResponse(
        { records: time < 2 ? batchAt(5 + time, [`${time}`]) : new Uint8Array(0) },
        { throttleTimeMs: 2 ** 31 - 1 },
      ),
    );
    expect(await tenSeconds(reader)).toEqual(['0']);
    await harness.run(50_000);
    expect(await tenSeconds(reader)).toEqual(['1']);
  });

  it('that never arrive time out and are retried', async () => {
    harness = new HostileHarness();
    await harness.client.connect();
    consumer = new Consumer(harness.client.cluster, { requestTimeoutMs: 1_000 });
    await consumer.assign([{ topic: 't', partition: 0, offset: 5 }]);
    await tenSeconds(consumer);
    expect(harness.count(Fetch)).toBeGreaterThan(2);
    expect(harness.count(Fetch)).toBeLessThan(FETCHES_MAX);
  });
});

describe('a hostile broker: positions', () => {
  it.each([
    ['a negative offset', offsets(-5n)],
    ['an impossible offset', offsets(OFFSET_MAX)],
    ['UNKNOWN_SERVER_ERROR', offsets(0n, 'UNKNOWN_SERVER_ERROR')],
    ['NOT_LEADER_OR_FOLLOWER', offsets(0n, 'NOT_LEADER_OR_FOLLOWER')],
    ['a response without the partition', { throttleTimeMs: 0, topics: [] }],
  ])('that are out of range, with %s from ListOffsets, cause no busy loop or hang', async (_what, result) => {
    const reader = await read(() => fetchResponse({ errorCode: errorCode('OFFSET_OUT_OF_RANGE') }), {
      reset: 'earliest',
    });
    harness.broker().on(ListOffsets, () => result);
    await tenSeconds(reader);
    expect(harness.heard.length).toBeLessThan(3 * FETCHES_MAX);
  });

  it('that stay out of range although within the reported bounds are reset with backoff', async () => {
    const reader = await read(() => fetchResponse({ errorCode: errorCode('OFFSET_OUT_OF_RANGE') }), {
      reset: 'earliest',
    });
    harness.broker().on(ListOffsets, () => offsets(0n));
    await tenSeconds(reader);
    expect(harness.heard.length).toBeLessThan(6 * FETCHES_MAX);
  });

  it.each([OFFSET_MAX, -1n, -7n])(
    'validated with an end offset of %s cause no busy loop or hang',
    async (endOffset) => {
      harness = new HostileHarness();
      harness.broker().on(Fetch, () => fetchResponse({ errorCode: errorCode('FENCED_LEADER_EPOCH') }));
      harness.broker().on(ListOffsets, () => offsets(100n));
      harness.broker().on(OffsetForLeaderEpoch, () => ({
        throttleTimeMs: 0,
        topics: [{ topic: 't', partitions: [{ partition: 0, errorCode: 0, leaderEpoch: 3, endOffset }] }],
      }));
      await harness.client.connect();
      consumer = new Consumer(harness.client.cluster, { reset: 'earliest' });
      await consumer.assign([{ topic: 't', partition: 0, offset: 5 }]);
      await tenSeconds(consumer);
      expect(harness.heard.length).toBeLessThan(6 * FETCHES_MAX);
    },
  );
});
