import { afterAll, beforeAll, describe, expect, it } from '@jest/globals';
import { type Uuid, utf8 } from '@trunkline/kernel';
import { NodeDisk, crc32c } from '@trunkline/platform';
import { Produce, errorName } from '@trunkline/kafka-protocol';
import { GatedDisk, type TestBroker, until } from '@trunkline/test-support';
import { NO_ID, batchOf, createTopic, fetch, produce, produceRequest, startDataBroker } from './data-fixture.js';

const UNKNOWN_ID = 'BBBBBBBBBBBBBBBBBBBBBA' as Uuid;
const disk = new GatedDisk(new NodeDisk());
let broker: TestBroker;
beforeAll(async () => {
  broker = await startDataBroker({ disk });
});
afterAll(() => broker.stop());

let topics = 0;
const topicOf = (configs: Record<string, string> = {}, partitions = 1) =>
  createTopic(broker, `produce-${topics++}`, configs, partitions);
const changed = (bytes: Uint8Array, at: number, value: number): Uint8Array => {
  const copy = new Uint8Array(bytes);
  copy[at] = value;
  return copy;
};
const withChecksum = (bytes: Uint8Array): Uint8Array => {
  new DataView(bytes.buffer).setUint32(17, crc32c(bytes.subarray(21)));
  return bytes;
};

describe('produce', () => {
  it.each([3, 4, 5, 6, 7, 8, 9, 10, 11, 12, 13])('v%i appends a batch and returns its offset', async (version) => {
    const topic = await topicOf();
    const first = await produce(broker, topic, batchOf(['a', 'b']), { version });
    const logStartOffset = version >= 5 ? 0n : -1n;
    expect(first).toMatchObject({ error: 'NONE', baseOffset: 0n, logAppendTimeMs: -1n, logStartOffset });
    expect(first).toMatchObject({ recordErrors: [], errorMessage: null, currentLeader: { leaderId: -1 } });
    expect(await produce(broker, topic, batchOf(['c']), { version })).toMatchObject({ error: 'NONE', baseOffset: 2n });
    expect((await fetch(broker, topic)).values).toEqual(['a', 'b', 'c']);
  });

  it('closes the connection of a client that sends v2, as Kafka does', async () => {
    const client = broker.connect();
    const frame = [0, 0, 0, 22, 0, 0, 0, 2, 0, 0, 0, 1, 255, 255, 0, 1, 0, 0, 3, 232, 0, 0, 0, 0, 0, 0];
    client.sendBytes(new Uint8Array(frame));
    await client.closed;
  });

  it('sends no response for acks=0, and appends the batch before it responds to the next request', async () => {
    const topic = await topicOf();
    const client = broker.connect();
    client.sendOnly(Produce, 9, produceRequest(topic, batchOf(['quiet']), { acks: 0 }));
    expect(await produce(client, topic, batchOf(['loud']))).toMatchObject({ error: 'NONE', baseOffset: 1n });
    expect((await fetch(client, topic)).values).toEqual(['quiet', 'loud']);
    client.close();
  });

  it('closes the connection when a request with acks=0 fails, because that is the only way to report the error', async () => {
    const client = broker.connect();
    client.sendOnly(Produce, 9, produceRequest({ name: 'nowhere', id: NO_ID }, batchOf(['x']), { acks: 0 }));
    await client.closed;
  });

  it('rejects acks=2 for each partition', async () => {
    expect(await produce(broker, await topicOf(), batchOf(['a']), { acks: 2 })).toMatchObject({
      error: 'INVALID_REQUIRED_ACKS',
      baseOffset: -1n,
      logStartOffset: -1n,
    });
  });

  it('rejects an unknown topic, topic id or partition without creating it', async () => {
    const topic = await topicOf();
    const nowhere = { name: 'nowhere', id: UNKNOWN_ID };
    expect((await produce(broker, nowhere, batchOf(['a']))).error).toBe('UNKNOWN_TOPIC_OR_PARTITION');
    expect((await produce(broker, nowhere, batchOf(['a']), { version: 13 })).error).toBe('UNKNOWN_TOPIC_ID');
    expect((await produce(broker, topic, batchOf(['a']), { partition: 3 })).error).toBe('UNKNOWN_TOPIC_OR_PARTITION');
    const byId = await produce(broker, topic, batchOf(['a']), { partition: 3, version: 13 });
    expect(byId.error).toBe('UNKNOWN_TOPIC_OR_PARTITION');
  });

  it('handles each partition independently and responds in request order', async () => {
    const topic = await topicOf({}, 3);
    const partitionData = [
      { index: 2, records: batchOf(['two']) },
      { index: 7, records: batchOf(['nowhere']) },
      { index: 0, records: changed(batchOf(['broken']), 66, 1) },
      { index: 1, records: batchOf(['one']) },
    ];
    const body = { transactionalId: null, acks: -1, timeoutMs: 1000 };
    const { responses } = await broker.send(Produce, 9, { ...body, topicData: [{ name: topic.name, partitionData }] });
    expect(responses[0]!.partitionResponses.map(({ index, errorCode }) => [index, errorName(errorCode)])).toEqual([
      [2, 'NONE'],
      [7, 'UNKNOWN_TOPIC_OR_PARTITION'],
      [0, 'CORRUPT_MESSAGE'],
      [1, 'NONE'],
    ]);
  });

  it('rejects anything but one complete, valid producer batch', async () => {
    const topic = await topicOf({ 'max.message.bytes': '1000' });
    const error = async (records: Uint8Array | null, version = 9) =>
      (await produce(broker, topic, records, { version })).error;
    expect(await error(null)).toBe('INVALID_RECORD');
    expect(await error(new Uint8Array(0))).toBe('INVALID_RECORD');
    expect(await error(new Uint8Array([...batchOf(['a']), ...batchOf(['b'])]))).toBe('INVALID_RECORD');
    expect(await error(changed(batchOf(['a']), 16, 1))).toBe('INVALID_RECORD');
    expect(await error(changed(batchOf(['abc']), 66, 9))).toBe('CORRUPT_MESSAGE');
    expect(await error(withChecksum(changed(batchOf(['a']), 60, 9)))).toBe('INVALID_RECORD');
    expect(await error(batchOf(['a'], { isControl: true }))).toBe('INVALID_RECORD');
    expect(await error(batchOf(['x'.repeat(1000)]))).toBe('MESSAGE_TOO_LARGE');
    expect(await error(batchOf(['a'], { compression: 'zstd' }), 6)).toBe('UNSUPPORTED_COMPRESSION_TYPE');
    expect(await error(batchOf(['a'], { compression: 'zstd' }), 7)).toBe('NONE');
    expect((await fetch(broker, topic)).values).toEqual(['a']);
  });

  it('identifies the invalid records from v8', async () => {
    const topic = await topicOf({ 'cleanup.policy': 'compact' });
    const records = batchOf([{ key: utf8('k'), value: utf8('good') }, 'no key', 'no key either']);
    const result = await produce(broker, topic, records, { version: 8 });
    expect(result.error).toBe('INVALID_RECORD');
    expect(result.recordErrors.map(({ batchIndex }) => batchIndex)).toEqual([1, 2]);
    expect(result.recordErrors[0]!.batchIndexErrorMessage).toContain('key');
    expect(result.errorMessage).toContain('key');
    expect(await produce(broker, topic, records, { version: 7 })).toMatchObject({
      error: 'INVALID_RECORD',
      recordErrors: [],
    });
    expect((await fetch(broker, topic)).values).toEqual([]);
  });

  it('sets and returns the append time for a topic with LogAppendTime', async () => {
    const topic = await topicOf({ 'message.timestamp.type': 'LogAppendTime' });
    const before = BigInt(Date.now());
    const { logAppendTimeMs } = await produce(broker, topic, batchOf(['a'], { compression: 'gzip' }));
    expect(logAppendTimeMs).toBeGreaterThanOrEqual(before);
    const { records } = await fetch(broker, topic);
    expect(new DataView(records!.buffer, records!.byteOffset).getBigInt64(35)).toBe(logAppendTimeMs);
  });

  it('rejects writes to internal topics, also from the client id __admin_client', async () => {
    const offsets = await createTopic(broker, '__share_group_state', { 'cleanup.policy': 'delete' });
    for (const version of [12, 13]) {
      expect((await produce(broker, offsets, batchOf(['a']), { version })).error).toBe('INVALID_TOPIC_EXCEPTION');
    }
    const admin = broker.connect('__admin_client');
    expect((await produce(admin, offsets, batchOf(['a']))).error).toBe('INVALID_TOPIC_EXCEPTION');
    admin.close();
  });

  it('requires a transactional id for transactional batches only', async () => {
    const topic = await topicOf();
    const records = batchOf(['a'], { producerId: 5n, producerEpoch: 0, baseSequence: 0, isTransactional: true });
    expect((await produce(broker, topic, records)).error).toBe('TRANSACTIONAL_ID_AUTHORIZATION_FAILED');
    expect((await produce(broker, topic, batchOf(['plain']), { transactionalId: 'tx' })).error).toBe('NONE');
  });
});

describe('produce before the batch is synced to disk', () => {
  it.each([1, -1])('with acks=%i gets no response and is not visible to consumers', async (acks) => {
    const topic = await topicOf({ 'trunkline.flush': 'group-commit' });
    disk.hold();
    let responded = false;
    const response = produce(broker, topic, batchOf(['a']), { acks }).finally(() => (responded = true));
    await until('the sync has started', () => disk.held > 0);
    const reader = broker.connect();
    expect(await fetch(reader, topic)).toMatchObject({ error: 'NONE', values: [], highWatermark: 0n });
    expect(responded).toBe(false);
    disk.release();
    expect((await response).error).toBe('NONE');
    expect(await fetch(reader, topic)).toMatchObject({ values: ['a'], highWatermark: 1n });
    reader.close();
  });

  it('responds to five in-flight requests in order once the sync completes', async () => {
    const topic = await topicOf({ 'trunkline.flush': 'group-commit' });
    const client = broker.connect();
    disk.hold();
    const order: number[] = [];
    const responses = [0, 1, 2, 3, 4].map(async (index) => {
      const response = await produce(client, topic, batchOf([`value ${index}`]));
      order.push(index);
      return response;
    });
    const { log } = broker.broker.components.replicas.partition(topic.name, 0)!;
    await until('all five batches are in the log while the first response is pending', () => log.endOffset === 5);
    expect([order, log.durableEnd]).toEqual([[], 0]);
    disk.release();
    expect((await Promise.all(responses)).map(({ baseOffset }) => baseOffset)).toEqual([0n, 1n, 2n, 3n, 4n]);
    expect(order).toEqual([0, 1, 2, 3, 4]);
    client.close();
  });

  it('times out when the sync takes too long, although the batch is in the log', async () => {
    const topic = await topicOf({ 'trunkline.flush': 'group-commit' });
    disk.hold();
    const result = await produce(broker, topic, batchOf(['late']), { timeoutMs: 1 });
    expect(result).toMatchObject({ error: 'REQUEST_TIMED_OUT', baseOffset: 0n });
    disk.release();
    await until('the batch is committed', async () => (await fetch(broker, topic)).values[0] === 'late');
  });
});

describe('an idempotent producer', () => {
  const from = (producerId: bigint) => {
    return (value: string, baseSequence: number, producerEpoch = 0) =>
      batchOf([value], { producerId, producerEpoch, baseSequence });
  };

  it('gets the original offsets when it repeats one of its last five batches', async () => {
    const topic = await topicOf();
    const batch = from(100n);
    for (let sequence = 0; sequence < 6; sequence++) {
      expect((await produce(broker, topic, batch(`v${sequence}`, sequence))).baseOffset).toBe(BigInt(sequence));
    }
    for (let sequence = 1; sequence < 6; sequence++) {
      const again = await produce(broker, topic, batch(`v${sequence}`, sequence));
      expect(again).toMatchObject({ error: 'NONE', baseOffset: BigInt(sequence), logStartOffset: 0n });
    }
    expect((await produce(broker, topic, batch('v0', 0))).error).toBe('OUT_OF_ORDER_SEQUENCE_NUMBER');
    expect((await fetch(broker, topic)).values).toEqual(['v0', 'v1', 'v2', 'v3', 'v4', 'v5']);
  });

  it('may not skip a sequence number, and wraps from the largest one to 0', async () => {
    const topic = await topicOf();
    const batch = from(101n);
    expect((await produce(broker, topic, batch('last', 0x7fff_ffff))).error).toBe('NONE');
    expect((await produce(broker, topic, batch('gap', 5))).error).toBe('OUT_OF_ORDER_SEQUENCE_NUMBER');
    expect(await produce(broker, topic, batch('first', 0))).toMatchObject({ error: 'NONE', baseOffset: 1n });
    expect(await produce(broker, topic, batch('next', 1))).toMatchObject({ error: 'NONE', baseOffset: 2n });
  });

  it('is fenced by a newer epoch, which starts at sequence 0', async () => {
    const topic = await topicOf();
    const batch = from(102n);
    expect((await produce(broker, topic, batch('a', 0, 3))).error).toBe('NONE');
    expect((await produce(broker, topic, batch('b', 4, 4))).error).toBe('OUT_OF_ORDER_SEQUENCE_NUMBER');
    expect((await produce(broker, topic, batch('c', 0, 4))).error).toBe('NONE');
    expect((await produce(broker, topic, batch('d', 1, 3))).error).toBe('INVALID_PRODUCER_EPOCH');
    expect((await fetch(broker, topic)).values).toEqual(['a', 'c']);
  });

  it('may start at any sequence number if the partition does not know it', async () => {
    expect((await produce(broker, await topicOf(), from(103n)('a', 77))).error).toBe('NONE');
  });

  it('must retry a first batch that arrived before its topic, before the next one is accepted', async () => {
    const batch = from(106n);
    const send = async (sequence: number) =>
      (await produce(broker, { name: 'late', id: NO_ID }, batch(`v${sequence}`, sequence), { version: 9 })).error;
    expect(await send(0)).toBe('UNKNOWN_TOPIC_OR_PARTITION');
    const topic = await createTopic(broker, 'late');
    const errors = { early: await send(1), retry: await send(0), next: await send(1) };
    expect(errors).toEqual({ early: 'NOT_ENOUGH_REPLICAS', retry: 'NONE', next: 'NONE' });
    expect((await fetch(broker, topic)).values).toEqual(['v0', 'v1']);
  });

  it('may split a first batch that is too large, before the next one is accepted', async () => {
    const topic = await createTopic(broker, 'split', { 'max.message.bytes': '1000' });
    const values = ['a', 'b', 'c'].map((letter) => letter.repeat(600));
    const send = async (baseSequence: number, count = 1) => {
      const producer = { producerId: 107n, producerEpoch: 0, baseSequence };
      return (await produce(broker, topic, batchOf(values.slice(baseSequence, baseSequence + count), producer))).error;
    };
    expect(await send(0, 2)).toBe('MESSAGE_TOO_LARGE');
    expect(await send(2)).toBe('NOT_ENOUGH_REPLICAS');
    for (const sequence of values.keys()) expect(await send(sequence)).toBe('NONE');
    expect((await fetch(broker, topic)).values).toEqual(values);
  });

  it('is still known after a restart', async () => {
    const topic = await topicOf();
    const batch = from(104n);
    await produce(broker, topic, batch('a', 0));
    await produce(broker, topic, batch('b', 1));
    await broker.restart();
    expect(await produce(broker, topic, batch('b', 1))).toMatchObject({ error: 'NONE', baseOffset: 1n });
    expect((await produce(broker, topic, batch('d', 3))).error).toBe('OUT_OF_ORDER_SEQUENCE_NUMBER');
    expect((await fetch(broker, topic)).values).toEqual(['a', 'b']);
  });

  it('has its duplicates removed from pipelined requests', async () => {
    const topic = await topicOf({ 'trunkline.flush': 'group-commit' });
    const batch = from(105n);
    const client = broker.connect();
    const sent = [0, 1, 2, 1, 2, 3].map((sequence) => produce(client, topic, batch(`v${sequence}`, sequence)));
    expect((await Promise.all(sent)).map(({ baseOffset }) => baseOffset)).toEqual([0n, 1n, 2n, 1n, 2n, 3n]);
    expect((await fetch(client, topic)).values).toEqual(['v0', 'v1', 'v2', 'v3']);
    client.close();
  });
});
