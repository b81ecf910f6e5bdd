import { readdir, readFile, rm, writeFile } from 'node:fs/promises';
import { join } from 'node:path';
import { afterEach, describe, expect, it } from '@jest/globals';
import { ZERO_UUID, fromUtf8, silentLogger, utf8 } from '@trunkline/kernel';
import { compression, crc32c } from '@trunkline/platform';
import { CreateTopics, DeleteTopics, Fetch, Metadata, Produce, errorName } from '@trunkline/kafka-protocol';
import { batchesIn, buildBatch } from '@trunkline/kafka-records';
import { type TestCluster, startTestCluster, until } from '@trunkline/test-support';

let cluster: TestCluster | undefined;
afterEach(async () => {
  await cluster?.stop();
  cluster = undefined;
});

const ascending = (left: number, right: number): number => left - right;

interface Leadership {
  readonly leader: number;
  readonly isr: readonly number[];
}

async function describeAt(node: number): Promise<Leadership> {
  const request = { topics: [{ name: 't' }], allowAutoTopicCreation: false };
  const { topics } = await cluster!.send(node, Metadata, 12, request);
  const partition = topics[0]?.partitions[0];
  return { leader: partition?.leaderId ?? -1, isr: partition?.isrNodes.toSorted(ascending) ?? [] };
}

/** `min.insync.replicas=2`, three replicas; the preferred leader is `leader`. */
async function createTopic(leader: number): Promise<void> {
  const others = [1, 2, 3].filter((id) => id !== leader);
  const assignments = [{ partitionIndex: 0, brokerIds: [leader, ...others] }];
  const configs = [{ name: 'min.insync.replicas', value: '2' }];
  const topic = { name: 't', numPartitions: -1, replicationFactor: -1, assignments, configs };
  const { topics } = await cluster!.send(1, CreateTopics, 7, { topics: [topic], timeoutMs: 10_000 });
  expect(errorName(topics[0]!.errorCode)).toBe('NONE');
}

async function produce(node: number, value: string): Promise<string> {
  const records = buildBatch([{ value: utf8(value), timestampMs: 1_000 }], { crc32c, codecs: compression });
  const topicData = [{ name: 't', partitionData: [{ index: 0, records }] }];
  const response = await cluster!.send(node, Produce, 9, {
    transactionalId: null,
    acks: -1,
    timeoutMs: 5_000,
    topicData,
  });
  return errorName(response.responses[0]!.partitionResponses[0]!.errorCode);
}

async function valuesAt(node: number): Promise<readonly string[]> {
  const partitions = [{ partition: 0, fetchOffset: 0n, partitionMaxBytes: 1 << 20 }];
  const topics = [{ topic: 't', partitions }];
  const request = { maxWaitMs: 0, minBytes: 0, topics, forgottenTopicsData: [] };
  const { responses } = await cluster!.send(node, Fetch, 12, request);
  const bytes = responses[0]?.partitions[0]?.records ?? new Uint8Array(0);
  return [...batchesIn(bytes)].flatMap((batch) => [...batch.records()].map(({ value }) => fromUtf8(value!)));
}

function changed(bytes: Uint8Array, at: number): Uint8Array {
  return bytes.with(at, bytes[at]! ^ 1);
}

describe('records on three brokers', () => {
  it('are acknowledged when all in-sync replicas have them, and survive a leader crash', async () => {
    cluster = await startTestCluster({ nodes: 3 });
    await createTopic(3);
    for (const value of ['a', 'b', 'c']) expect(await produce(3, value)).toBe('NONE');
    await cluster.crash(3);
    const leader = await until('another broker leads', async () => {
      const reported = await describeAt(1);
      return reported.leader !== 3 && reported.leader !== -1 && reported.leader;
    });
    await until('it accepts records', async () => (await produce(leader, 'd')) === 'NONE');
    expect(await valuesAt(leader)).toEqual(['a', 'b', 'c', 'd']);
    await cluster.restart(3);
    await until('3 is in sync again', async () => (await describeAt(1)).isr.join() === '1,2,3');
  });

  it.each([
    {
      what: 'its log was corrupted after a crash',
      end: (id: number) => cluster!.crash(id),
      // In the record of the first of three batches.
      damage: async (log: string) => await writeFile(log, changed(await readFile(log), 66)),
    },
    {
      what: 'its log was deleted after a clean shutdown',
      end: (id: number) => cluster!.stopNode(id),
      damage: (log: string) => rm(log),
    },
  ])('are replicated again by a broker when $what', async ({ end, damage }) => {
    const reported: string[] = [];
    const note = (message: string): void => void reported.push(message);
    const logger = { ...silentLogger, warn: note, error: note };
    cluster = await startTestCluster({ nodes: 3, logger: () => logger });
    await createTopic(1);
    for (const value of ['a', 'b', 'c']) expect(await produce(1, value)).toBe('NONE');
    const log = join(cluster.node(3).dataDir, 't-0', '00000000000000000000.log');
    await end(3);
    await damage(log);
    await cluster.restart(3);
    await until('3 is in sync again', async () => (await describeAt(1)).isr.join() === '1,2,3');
    expect(reported).toContainEqual(
      expect.stringMatching(/^t-0 is being replicated again from node 1: .*t-0.* is damaged/),
    );
    expect(reported).not.toContainEqual(expect.stringMatching(/replicated again.*Restore the file/)); // No manual restore is needed.
    await cluster.crash(1);
    await cluster.crash(2);
    expect(await valuesAt(3)).toEqual(['a', 'b', 'c']);
  });

  it('of a topic that was deleted while a broker was down are set aside there, and later deleted', async () => {
    const reported: string[] = [];
    const logger = { ...silentLogger, warn: (message: string) => void reported.push(message) };
    const config = { 'trunkline.stray.retention.ms': '1', 'log.retention.check.interval.ms': '100' };
    cluster = await startTestCluster({ nodes: 3, logger: () => logger, config });
    await createTopic(1);
    expect(await produce(1, 'a')).toBe('NONE');
    const left = async () => (await readdir(cluster!.node(3).dataDir)).filter((name) => name.startsWith('t-0'));
    expect(await left()).toEqual(['t-0']);
    await cluster.stopNode(3);
    await cluster.send(1, DeleteTopics, 6, { topics: [{ name: 't', topicId: ZERO_UUID }], timeoutMs: 10_000 });
    await cluster.restart(3);
    expect(reported).toContain('set aside a stray partition that is no longer assigned to this broker');
    await until('nothing is left', async () => (await left()).length === 0);
  });

  it('stay available when their leader shuts down gracefully', async () => {
    cluster = await startTestCluster({ nodes: 3 });
    await createTopic(2);
    expect(await produce(2, 'a')).toBe('NONE');
    await cluster.stopNode(2);
    const { leader } = await describeAt(1);
    expect([1, 3]).toContain(leader);
    expect(await produce(leader, 'b')).toBe('NONE');
    expect(await valuesAt(leader)).toEqual(['a', 'b']);
  });
});
