import { connect } from 'node:net';
import { setTimeout as sleep } from 'node:timers/promises';
import { afterAll, beforeAll, describe, expect, it, jest } from '@jest/globals';
import { EmbeddedBroker } from '@trunkline/engine-embedded';
import { concatBytes } from '@trunkline/kernel';
import { compression, crc32c } from '@trunkline/platform';
import { CreateTopics, DescribeConfigs, Fetch, Produce, encodeRequest } from '@trunkline/kafka-protocol';
import { BatchBuilder } from '@trunkline/kafka-records';
import { RawClient, until } from '@trunkline/test-support';

const MIB = 1024 * 1024;
const MESSAGE_BYTES = 40 * MIB;
/** Longer than a connection may hold an exhausted budget. */
const STALL_MS = 4_000;
const HEADER = { correlationId: 1, clientId: 'slow' };

function produceFrame(bytes: number): Uint8Array {
  const builder = new BatchBuilder({ crc32c, codecs: compression });
  const records = builder.add({ value: new Uint8Array(bytes), timestampMs: Date.now() }).build();
  const topicData = [{ name: 'films', partitionData: [{ index: 0, records }] }];
  return concatBytes(encodeRequest(Produce, 8, HEADER, { acks: -1, timeoutMs: 60_000, topicData }));
}

describe('a broker with 256 MiB of memory', () => {
  let broker: EmbeddedBroker;
  let port: number;
  let admin: RawClient;

  beforeAll(async () => {
    jest.spyOn(process, 'constrainedMemory').mockReturnValue(256 * MIB);
    broker = await EmbeddedBroker.start({ memory: true });
    port = Number(broker.bootstrap!.split(':')[1]);
    admin = await RawClient.connect(port);
    const configs = [{ name: 'max.message.bytes', value: String(MESSAGE_BYTES + 1_000) }];
    const topics = [{ name: 'films', numPartitions: 1, replicationFactor: 1, assignments: [], configs }];
    await admin.send(CreateTopics, 4, { topics, timeoutMs: 60_000 });
  });
  afterAll(async () => {
    jest.restoreAllMocks();
    admin.close();
    await broker.close();
  });

  it('reports budgets that are less than half of an allowed message', async () => {
    const configurationKeys = ['queued.max.request.bytes', 'trunkline.queued.max.response.bytes'];
    const resources = [{ resourceType: 4, resourceName: '1', configurationKeys }];
    const { results } = await admin.send(DescribeConfigs, 1, { resources });
    expect(results[0]!.configs.map(({ value }) => Math.round(Number(value) / MIB))).toEqual([18, 18]);
  });

  it('lets a slow client write that message, and read it', async () => {
    const writer = await RawClient.connect(port);
    const frame = produceFrame(MESSAGE_BYTES);
    writer.sendBytes(frame.subarray(0, -1));
    await sleep(STALL_MS);
    writer.sendBytes(frame.subarray(-1));
    const { responses } = await writer.awaitAnswer(HEADER.correlationId, Produce, 8);
    writer.close();
    expect(responses[0]!.partitionResponses[0]!.errorCode).toBe(0);

    const reader = connect(port, '127.0.0.1').on('error', () => {});
    const topics = [{ topic: 'films', partitions: [{ partition: 0, fetchOffset: 0, partitionMaxBytes: MIB }] }];
    reader.write(concatBytes(encodeRequest(Fetch, 4, HEADER, { maxWaitMs: 0, minBytes: 1, topics })));
    await sleep(STALL_MS);
    reader.resume();
    await until('the response has ended', () => reader.bytesRead > MESSAGE_BYTES || reader.destroyed, 20_000);
    reader.destroy();
    expect(reader.bytesRead).toBeGreaterThan(MESSAGE_BYTES);
  });

  it('does not let a client that froze in the middle of that message block other writers', async () => {
    const frozen = await RawClient.connect(port);
    frozen.sendBytes(produceFrame(MESSAGE_BYTES).subarray(0, -1));
    await sleep(STALL_MS);
    const other = await RawClient.connect(port);
    other.sendBytes(produceFrame(4 * MIB));
    try {
      await until('the frozen client is disconnected', () => !frozen.open, 25_000);
      const { responses } = await other.awaitAnswer(HEADER.correlationId, Produce, 8);
      expect(responses[0]!.partitionResponses[0]!.errorCode).toBe(0);
    } finally {
      frozen.close();
      other.close();
    }
  }, 60_000);

  it('closes a stalled connection that holds more than any topic allows', async () => {
    const writer = await RawClient.connect(port);
    writer.sendBytes(produceFrame(MESSAGE_BYTES + 4 * MIB).subarray(0, -1));
    await until('it is closed', () => !writer.open, 20_000);
  });
});
