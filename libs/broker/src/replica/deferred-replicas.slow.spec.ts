import {
  appendFileSync,
  cpSync,
  existsSync,
  mkdtempSync,
  readdirSync,
  readFileSync,
  rmSync,
  writeFileSync,
} from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { afterAll, afterEach, beforeAll, beforeEach, describe, expect, it } from '@jest/globals';
import { ZERO_UUID } from '@trunkline/kernel';
import { NodeDisk } from '@trunkline/platform';
import { DeleteTopics, DescribeLogDirs, IncrementalAlterConfigs, ListOffsets } from '@trunkline/kafka-protocol';
import { GatedDisk, startTestBroker, startTestCluster, type TestBroker, until } from '@trunkline/test-support';
import { createTopic, produce, type SendRequest, valuesOf } from '../../test/requests.js';

const MARKER = '.kafka_cleanshutdown';
const SEGMENT = '00000000000000000000.log';
const LAZY = { 'trunkline.log.lazy.open.threshold': '0' };

let root: string;
let dataDir: string;
let disk: GatedDisk;
let broker: TestBroker;
const send: SendRequest = (...request) => broker.send(...request);
const unopened = () => broker.broker.stats().unopenedReplicas;
const problems = () => broker.broker.problems().map(({ severity, message }) => `${severity}: ${message}`);

function another(): SendRequest {
  const client = broker.connect();
  return (...request) => client.send(...request);
}

/** Starts the broker with both background opens blocked in `slow`, so that `orders` stays unopened. */
async function start(config: Record<string, string> = {}): Promise<void> {
  disk.hold('read', /slow-\d\/\d+\.log$/);
  broker = await startTestBroker({ dataDir, disk, config: { ...LAZY, ...config } });
  await until('the background is blocked', () => disk.held === 2);
}

async function closeWithUnopenedLogs(): Promise<void> {
  const { replicas } = broker.broker.components;
  const stopped = replicas.stopOpening();
  disk.release();
  await Promise.all([stopped, broker.broker.close()]);
  expect(replicas.unopenedCount).toBeGreaterThan(0);
}

beforeAll(async () => {
  root = mkdtempSync(join(tmpdir(), 'trunkline-deferred-'));
  broker = await startTestBroker({ dataDir: join(root, 'crashed') });
  for (const topic of ['slow', 'orders']) {
    await createTopic(send, topic, 2);
    for (const index of [0, 1]) for (const value of ['a', 'b']) await produce(send, topic, index, value);
  }
  // The files of a running broker are what SIGKILL leaves behind.
  cpSync(join(root, 'crashed'), join(root, 'template'), { recursive: true, filter: (path) => !path.includes('.lock') });
  await broker.stop();
});
beforeEach(() => {
  dataDir = mkdtempSync(join(root, 'data-'));
  cpSync(join(root, 'template'), dataDir, { recursive: true });
  disk = new GatedDisk(new NodeDisk());
});
afterEach(async () => {
  disk.release();
  await broker.stop();
});
afterAll(() => rmSync(root, { recursive: true, force: true }));

describe('a broker that opens logs after it has started', () => {
  it('recovers a log for the request that needs it, and the others in the background', async () => {
    appendFileSync(join(dataDir, 'orders-1', SEGMENT), 'a torn write');
    await start();
    expect(problems()).toEqual(['degraded: 4 of the logs have not been opened and checked since the start']);
    expect(broker.broker.stats()).toMatchObject({ unopenedReplicas: 4, offlineReplicas: 0 });
    expect(await produce(send, 'orders', 1, 'c')).toBe('NONE');
    expect(await valuesOf(send, 'orders', 1)).toEqual(['a', 'b', 'c']);
    expect(unopened()).toBe(3);
    disk.release();
    await until('every log is open', () => unopened() === 0);
    expect(problems()).toEqual([]);
    await broker.broker.close();
    expect(readdirSync(dataDir)).toContain(MARKER);
  });

  it('holds the later requests of a connection behind one that waits, but not those of others', async () => {
    await start();
    await valuesOf(send, 'orders', 0);
    const first = produce(send, 'slow', 0, 'c');
    const second = produce(send, 'orders', 0, 'second');
    expect(await produce(another(), 'orders', 0, 'other')).toBe('NONE');
    disk.release();
    expect(await Promise.all([first, second])).toEqual(['NONE', 'NONE']);
    expect(await valuesOf(send, 'orders', 0)).toEqual(['a', 'b', 'other', 'second']);
  });

  it('appends a waiting produce with acks=0 whose client has disconnected', async () => {
    await start();
    const client = broker.connect();
    produce((...request) => client.send(...request), 'slow', 0, 'c', 0).catch(() => {});
    await until('the request waits', () => broker.broker.metrics.requestsInFlight === 1);
    client.close();
    await valuesOf(send, 'orders', 0);
    disk.release();
    // Nothing acknowledges the record, so a fetch may be served before it is written.
    await until('the record is readable', async () => (await valuesOf(send, 'slow', 0)).length === 3);
    expect(await valuesOf(send, 'slow', 0)).toEqual(['a', 'b', 'c']);
  });

  it('reports offsets and sizes of unopened logs', async () => {
    await start();
    const topics = [{ name: 'orders', partitions: [{ partitionIndex: 0, timestamp: -1n }] }];
    const offsets = await send(ListOffsets, 7, { replicaId: -1, isolationLevel: 0, topics });
    expect(offsets.topics[0]!.partitions[0]).toMatchObject({ errorCode: 0, offset: 2n });
    const described = send(DescribeLogDirs, 4, { topics: null });
    await until('the request has opened what it can', () => unopened() === 2);
    disk.release();
    const sizes = (await described).results[0]!.topics.flatMap(({ partitions }) => partitions);
    const size = BigInt(readFileSync(join(dataDir, 'orders-1', SEGMENT)).length);
    expect(sizes.map(({ partitionSize }) => partitionSize)).toEqual([size, size, size, size]);
  });

  it('gives any other lookup a retriable error, and opens the log for the retry', async () => {
    await start();
    const { replicas } = broker.broker.components;
    expect(replicas.find('orders', 0)).toBe('NOT_LEADER_OR_FOLLOWER');
    await until('the log is open', () => replicas.partition('orders', 0)?.highWatermark === 2);
  });

  it('reports damage in a log that no client uses', async () => {
    const file = join(dataDir, 'orders-1', SEGMENT);
    writeFileSync(file, readFileSync(file).fill(0xff, 30, 34));
    await start();
    disk.release();
    await until('every log has been checked', () => unopened() === 0);
    expect(problems()).toEqual([expect.stringMatching(/^degraded: orders-1 is offline: .* is damaged at byte 0/)]);
    expect(await produce(send, 'orders', 1, 'c')).toBe('KAFKA_STORAGE_ERROR');
  });

  it('applies a retention that was set before or while a log was opened', async () => {
    await start({ 'log.retention.check.interval.ms': '10' });
    const configs = [{ name: 'retention.ms', configOperation: 0, value: '1' }];
    const resources = ['slow', 'orders'].map((resourceName) => ({ resourceType: 2, resourceName, configs }));
    await send(IncrementalAlterConfigs, 1, { resources, validateOnly: false });
    disk.release();
    const { replicas } = broker.broker.components;
    await until('the records have expired', () =>
      ['slow', 'orders'].every((topic) => replicas.partition(topic, 1)?.log.startOffset === 2),
    );
  });

  it('deletes logs that are unopened or being opened', async () => {
    await start();
    const remove = (name: string) =>
      send(DeleteTopics, 6, { topics: [{ name, topicId: ZERO_UUID }], timeoutMs: 30_000 });
    await remove('orders');
    expect(unopened()).toBe(2);
    const removed = remove('slow');
    await until('the deletion has started', () => broker.broker.components.replicas.topicId('slow') === undefined);
    disk.release();
    await removed;
    expect(unopened()).toBe(0);
    expect(readdirSync(dataDir).filter((name) => /^(slow|orders)-\d$/.test(name))).toEqual([]);
    await createTopic(send, 'orders', 1);
    expect(await valuesOf(send, 'orders', 0)).toEqual([]);
  });

  it('does not mark a shutdown as clean while a log is unrecovered', async () => {
    await start();
    await closeWithUnopenedLogs();
    expect(readdirSync(dataDir)).not.toContain(MARKER);
    await broker.restart();
    expect(await valuesOf(send, 'orders', 1)).toEqual(['a', 'b']);
  });

  it('keeps a clean shutdown for the logs that it never opened', async () => {
    broker = await startTestBroker({ dataDir });
    await broker.stop();
    await start();
    await closeWithUnopenedLogs();
    expect(readdirSync(dataDir)).toContain(MARKER);
  });
});

describe('a cluster node', () => {
  it('does not mark a shutdown as clean if it never came to open its logs', async () => {
    let config = {};
    const cluster = await startTestCluster({ nodes: 2, configOf: () => config });
    try {
      const marker = join(cluster.node(2).dataDir, MARKER);
      await cluster.crash(2);
      await cluster.crash(1);
      config = { 'initial.broker.registration.timeout.ms': '50' };
      await expect(cluster.restart(2)).rejects.toThrow();
      expect(existsSync(marker)).toBe(false);
    } finally {
      await cluster.stop();
    }
  });
});
