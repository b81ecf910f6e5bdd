import { cpSync, mkdtempSync, mkdirSync, readdirSync, renameSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { afterEach, beforeEach, describe, expect, it } from '@jest/globals';
import { silentLogger, ZERO_UUID } from '@trunkline/kernel';
import { CreatePartitions, DeleteTopics } from '@trunkline/kafka-protocol';
import {
  CaseInsensitiveDisk,
  startTestBroker,
  startTestCluster,
  type TestBroker,
  type TestCluster,
} from '@trunkline/test-support';
import { type SendRequest, createTopic, produce, valuesOf } from '../../test/requests.js';

const METADATA = '__cluster_metadata-0';

let root: string;
let dataDir: string;
let broker: TestBroker;
let cluster: TestCluster | undefined;
const send: SendRequest = (...request) => broker.send(...request);
const deleteOrders = () => send(DeleteTopics, 6, { topics: [{ name: 'orders', topicId: ZERO_UUID }], timeoutMs: 5000 });

beforeEach(() => {
  root = mkdtempSync(join(tmpdir(), 'trunkline-metadata-'));
  dataDir = join(root, 'data');
});
afterEach(async () => {
  await broker?.stop();
  await cluster?.stop();
  cluster = undefined;
  rmSync(root, { recursive: true, force: true });
});

/** Stops the broker, runs `change` on its files, and starts it again. */
async function whileStopped(change: () => void): Promise<void> {
  await broker.broker.close();
  change();
  await broker.restart();
}

describe('a single node', () => {
  beforeEach(async () => {
    broker = await startTestBroker({ dataDir });
    await createTopic(send, 'orders', 1);
    await produce(send, 'orders', 0, 'a');
  });

  it('does not start without its metadata directory, and changes nothing', async () => {
    const lose = () => renameSync(join(dataDir, METADATA), join(root, 'saved'));
    await expect(whileStopped(lose)).rejects.toThrow(/__cluster_metadata-0 has no record of 1 partition.*orders-0/);
    expect(readdirSync(dataDir)).not.toContain(METADATA);
    await whileStopped(() => renameSync(join(root, 'saved'), join(dataDir, METADATA)));
    expect(await valuesOf(send, 'orders', 0)).toEqual(['a']);
  });

  it.each([
    { what: 'a topic', unknown: 'mails-0', change: () => createTopic(send, 'mails', 1) },
    {
      what: 'a partition',
      unknown: 'orders-1',
      change: () =>
        send(CreatePartitions, 3, {
          topics: [{ name: 'orders', count: 2, assignments: null }],
          timeoutMs: 5000,
          validateOnly: false,
        }),
    },
    {
      what: 'a re-created topic',
      unknown: 'orders-0',
      change: () => deleteOrders().then(() => createTopic(send, 'orders', 1)),
    },
  ])('does not start with a copy of its metadata that is older than $what', async ({ unknown, change }) => {
    await whileStopped(() => cpSync(join(dataDir, METADATA), join(root, 'backup'), { recursive: true }));
    await change();
    const restore = (): void => {
      rmSync(join(dataDir, METADATA), { recursive: true });
      renameSync(join(root, 'backup'), join(dataDir, METADATA));
    };
    await expect(whileStopped(restore)).rejects.toThrow(`has no record of 1 partition on disk (${dataDir}/${unknown})`);
    expect(readdirSync(dataDir)).toContain(unknown);
    await whileStopped(() => renameSync(join(dataDir, unknown), join(root, unknown)));
    expect(broker.broker.ready).toBe(true);
  });

  it('sets aside a partition whose deletion is in the metadata log', async () => {
    await whileStopped(() => cpSync(join(dataDir, 'orders-0'), join(root, 'orders-0'), { recursive: true }));
    await deleteOrders();
    await whileStopped(() => renameSync(join(root, 'orders-0'), join(dataDir, 'orders-0')));
    expect(readdirSync(dataDir).filter((name) => name.startsWith('orders'))).toEqual([
      expect.stringMatching(/-stray$/),
    ]);
  });

  it.each(['missing', 'empty'])('logs a partition whose directory is %s', async (state) => {
    await broker.stop();
    rmSync(join(dataDir, 'orders-0'), { recursive: true });
    if (state === 'empty') mkdirSync(join(dataDir, 'orders-0'));
    const errors: string[] = [];
    const logger = { ...silentLogger, error: (message: string) => void errors.push(message) };
    broker = await startTestBroker({ dataDir, logger });
    await broker.restart();
    expect(errors).toEqual([expect.stringContaining('no directory was found for 1 partition (orders-0)')]);
  });

  it('keeps .tmp files in its metadata directory that it did not write', async () => {
    await whileStopped(() => writeFileSync(join(dataDir, METADATA, 'export.tmp'), 'text'));
    expect(readdirSync(join(dataDir, METADATA))).toContain('export.tmp');
  });
});

describe('a cluster', () => {
  async function stoppedWithoutMetadata(node: number): Promise<{ dir: string; at: SendRequest }> {
    cluster = await startTestCluster({ nodes: 2 });
    const at: SendRequest = (...request) => cluster!.send(node, ...request);
    await createTopic(at, 'orders', 1, 2);
    const dir = cluster.node(node).dataDir;
    await cluster.stopNode(2);
    if (node === 1) await cluster.stopNode(1);
    rmSync(join(dir, METADATA), { recursive: true });
    return { dir, at };
  }

  it('takes back a node that lost its metadata directory while another node has the metadata', async () => {
    const { dir, at } = await stoppedWithoutMetadata(2);
    await cluster!.restart(2);
    expect(await valuesOf(at, 'orders', 0)).toEqual([]);
    expect(readdirSync(dir)).toContain('orders-0');
  });

  it('does not start over as an empty one when its voters lost the metadata', async () => {
    const { dir } = await stoppedWithoutMetadata(1);
    await expect(cluster!.restart(1)).rejects.toThrow('has no record of 1 partition');
    expect(readdirSync(dir)).toContain('orders-0');
  });
});

describe('topic names that differ only in case', () => {
  it('are rejected on a case-insensitive file system', async () => {
    broker = await startTestBroker({ dataDir, disk: new CaseInsensitiveDisk(dataDir) });
    await createTopic(send, 'orders', 1);
    await produce(send, 'orders', 0, 'a');
    for (const name of ['Orders', '__CLUSTER_METADATA', '__Consumer_Offsets']) {
      await expect(createTopic(send, name, 1)).rejects.toThrow('INVALID_TOPIC_EXCEPTION');
    }
    await broker.restart();
    expect(await valuesOf(send, 'orders', 0)).toEqual(['a']);
    await deleteOrders();
    await createTopic(send, 'Orders', 1);
    expect(await produce(send, 'Orders', 0, 'b')).toBe('NONE');
  });
});
