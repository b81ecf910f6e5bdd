import { readFile, writeFile } from 'node:fs/promises';
import { join } from 'node:path';
import { afterEach, describe, expect, it } from '@jest/globals';
import { type Epoch, fromUtf8, utf8 } from '@trunkline/kernel';
import { MovableLog } from '@trunkline/broker-log';
import { AlterPartitionReassignments, CreateTopics, IncrementalAlterConfigs, Produce } from '@trunkline/kafka-protocol';
import { batchesIn } from '@trunkline/kafka-records';
import {
  batchOf,
  LogFixture,
  RecordingLogger,
  startTestCluster,
  type TestCluster,
  until,
} from '@trunkline/test-support';
import { startLogCleaner } from './log-cleaning.js';

const SETTINGS = { flush: 'os', 'log.cleaner.backoff.ms': '10', 'replica.fetch.wait.max.ms': '20' };
const PROMPT = { 'cleanup.policy': 'compact', 'max.compaction.lag.ms': '1', 'delete.retention.ms': '0' };

let cluster: TestCluster;

async function create(brokerIds: readonly number[], settings: Record<string, string>): Promise<void> {
  const configs = Object.entries(settings).map(([name, value]) => ({ name, value }));
  const assignments = [{ partitionIndex: 0, brokerIds }];
  const topics = [{ name: 't', numPartitions: -1, replicationFactor: -1, assignments, configs }];
  expect((await cluster.send(1, CreateTopics, 7, { topics, timeoutMs: 10_000 })).topics[0]!.errorCode).toBe(0);
}

async function alter(settings: Record<string, string>): Promise<void> {
  const configs = Object.entries(settings).map(([name, value]) => ({ name, value, configOperation: 0 }));
  const resources = [{ resourceType: 2, resourceName: 't', configs }];
  const { responses } = await cluster.send(1, IncrementalAlterConfigs, 1, { resources, validateOnly: false });
  expect(responses[0]!.errorCode).toBe(0);
}

/** Produces one batch for each `key=value`. An empty value is a tombstone. */
async function produce(node: number, ...texts: string[]): Promise<void> {
  for (const text of texts) {
    const [key, value] = text.split('=').map((part) => (part === '' ? null : utf8(part)));
    const records = batchOf([{ key: key!, value: value!, timestampMs: Date.now() }]).bytes;
    const topicData = [{ name: 't', partitionData: [{ index: 0, records }] }];
    await until(`${text} is accepted`, async () => {
      const { responses } = await cluster.send(node, Produce, 9, {
        transactionalId: null,
        acks: -1,
        timeoutMs: 10_000,
        topicData,
      });
      return responses[0]!.partitionResponses[0]!.errorCode === 0;
    });
  }
}

const partitionOn = (node: number) => cluster.node(node).broker.components.replicas.partition('t', 0);

async function contentOn(node: number): Promise<string> {
  const log = partitionOn(node)?.log;
  const texts: string[] = [];
  for (let at = log?.startOffset; log !== undefined && at! < log.endOffset;) {
    const { chunks, nextOffset } = await log.read(at!, log.endOffset, 1 << 20, true);
    for (const { offset, key, value } of chunks.flatMap((chunk) =>
      [...batchesIn(chunk)].flatMap((batch) => [...batch.records()]),
    )) {
      texts.push(`${offset}:${fromUtf8(key!)}=${value ? fromUtf8(value) : ''}`);
    }
    at = nextOffset;
  }
  return texts.join(' ');
}

async function untilContent(node: number, expected: string): Promise<void> {
  await until(`node ${node} has ${expected}`, async () => (await contentOn(node)) === expected).catch(() => {});
  expect(await contentOn(node)).toBe(expected);
}

describe('a compacted partition in a cluster', () => {
  afterEach(() => cluster.stop());

  it('lets a follower catch up from inside a removed range, and keeps a tombstone until it has', async () => {
    cluster = await startTestCluster({ nodes: 2, config: SETTINGS });
    await create([1, 2], {});
    await produce(1, 'gone=1', 'a=1', 'a=2');
    await cluster.stopNode(2);
    await produce(1, 'a=3', 'gone=', 'a=4');
    await alter(PROMPT);
    await untilContent(1, '4:gone= 5:a=4');
    await produce(1, 'a=5');
    await untilContent(1, '4:gone= 6:a=5');

    await cluster.restart(2);
    for (const node of [1, 2]) await untilContent(node, '6:a=5');
    expect(cluster.node(2).broker.stats().cleaner?.bytesRemoved).toBeGreaterThan(0);
  });

  it('is reassigned after its policy has been changed back to delete', async () => {
    cluster = await startTestCluster({ nodes: 2, config: SETTINGS });
    await create([1], PROMPT);
    await produce(1, 'a=1', 'b=1', 'a=2', 'a=3', 'c=1');
    await untilContent(1, '1:b=1 3:a=3 4:c=1');
    await alter({ 'cleanup.policy': 'delete' });

    const topics = [{ name: 't', partitions: [{ partitionIndex: 0, replicas: [2] }] }];
    await cluster.send(1, AlterPartitionReassignments, 0, { timeoutMs: 10_000, topics });
    await produce(2, 'a=4');
    await cluster.restart(2);
    await untilContent(2, '1:b=1 3:a=3 4:c=1 5:a=4');
  });

  it('is repaired from another replica when the cleaner finds damage', async () => {
    cluster = await startTestCluster({ nodes: 2, config: SETTINGS });
    await create([1, 2], PROMPT);
    const large = `big=${'x'.repeat(5000)}`; // Recovery verifies only the batches after the last index entry.
    await produce(1, large, 'a=1', 'a=2', 'b=1');
    await untilContent(2, `0:${large} 2:a=2 3:b=1`);
    await damageFirstBatch(2);
    await produce(1, 'b=2');
    await until(
      'the replica is replaced',
      () =>
        contentOn(2).then(
          (content) => content === `0:${large} 2:a=2 4:b=2`,
          () => false,
        ),
      20_000,
    );
  });

  it('is reported in health while it cannot be cleaned', async () => {
    cluster = await startTestCluster({ nodes: 1, config: SETTINGS });
    await create([1], PROMPT);
    const large = `big=${'x'.repeat(5000)}`;
    await produce(1, large, 'a=1', 'a=2');
    await untilContent(1, `0:${large} 2:a=2`);
    await damageFirstBatch(1);
    await produce(1, 'a=3');
    const { broker } = cluster.node(1);
    await until('the cleaning fails', () => broker.stats().cleaner?.uncleanableLogs === 1);
    expect(broker.problems()).toContainEqual({
      severity: 'degraded',
      message: expect.stringMatching(/^t-0 cannot be compacted: .*checksum mismatch/),
    });
  });
});

describe("a broker's cleaner", () => {
  /** Starts a cleaner for one dirty log in a broker with several directories. `transaction.version` is 0. */
  async function start() {
    const fixture = new LogFixture();
    const { clock } = fixture;
    const log = await fixture.open({ compacts: true, deletes: false, segmentMs: 100 });
    for (const value of ['1', '2']) {
      log.appendAsLeader(batchOf([{ key: utf8('a'), value: utf8(value), timestampMs: clock.nowMs() }]), 0 as Epoch);
    }
    const replica = new MovableLog(log);
    const logger = new RecordingLogger();
    const image = { configs: { of: () => new Map() } };
    const config = { statics: { nodeId: 1, values: new Map() } };
    const options = { clock, logger, config, metadata: { image }, random: { below: () => 1 } };
    const directories = { online: [{ logs: { logs: () => [log] } }], placed: () => ({ log: replica }) };
    const cleaner = startLogCleaner(options as never, directories as never);
    const cleanings = () => clock.pass(60_000).then(() => cleaner.stats.cleanings);
    return { replica, cleanings };
  }

  it('leaves an open log alone until its high watermark is known', async () => {
    const { replica, cleanings } = await start();
    expect(await cleanings()).toBe(0);
    replica.replicatedEnd = () => replica.endOffset;
    expect(await cleanings()).toBe(1);
  });
});

async function damageFirstBatch(node: number): Promise<void> {
  const path = join(cluster.node(node).dataDir, 't-0', '00000000000000000000.log');
  await cluster.stopNode(node);
  const bytes = await readFile(path);
  bytes[100]! ^= 1;
  await writeFile(path, bytes);
  await cluster.restart(node);
}
