import { rm } from 'node:fs/promises';
import { dirname, normalize, sep } from 'node:path';
import { afterEach, describe, expect, it } from '@jest/globals';
import { asError, type Disk, type DiskFile } from '@trunkline/kernel';
import { NodeDisk } from '@trunkline/platform';
import { AlterPartitionReassignments, CreateTopics } from '@trunkline/kafka-protocol';
import { type TestCluster, startTestBroker, startTestCluster, until } from '@trunkline/test-support';
import { type SendRequest, createTopic, directories, heldBy, moveTo, produce, valuesOf } from '../../test/requests.js';

/** A disk on which writes below the path `broken` fail with EIO. */
class BreakableDisk extends NodeDisk implements Disk {
  broken: string | undefined;

  override async open(path: string): Promise<DiskFile> {
    const file = await super.open(path);
    const mustWork = (): void => {
      if (this.broken === undefined || !normalize(path).startsWith(this.broken)) return;
      throw Object.assign(new Error(`EIO: i/o error, write '${path}'`), { code: 'EIO' });
    };
    return {
      size: () => file.size(),
      read: (at, length) => file.read(at, length),
      write: async (at, chunks) => {
        mustWork();
        await file.write(at, chunks);
      },
      writeNow: (at, chunks) => {
        mustWork();
        file.writeNow(at, chunks);
      },
      truncate: (size) => file.truncate(size),
      sync: () => file.sync(),
      close: () => file.close(),
    };
  }
}

let cluster: TestCluster | undefined;
let root: string | undefined;
afterEach(async () => {
  await cluster?.stop();
  cluster = undefined;
  if (root !== undefined) await rm(root, { recursive: true, force: true });
});

const PARTITIONS = 6;
const at =
  (node: number): SendRequest =>
  (api, version, body) =>
    cluster!.send(node, api, version, body);

/** The leader of each partition, according to node 1. */
const leaders = (): readonly number[] =>
  cluster!
    .node(1)
    .broker.components.metadata.image.topics.byName('t')!
    .partitions.map(({ leader }) => leader);

describe('a data directory that fails', () => {
  it('takes only its own replicas offline, and other brokers take over without data loss', async () => {
    const [first, second] = await directories('first', 'second');
    root = dirname(first!);
    const disk = new BreakableDisk();
    cluster = await startTestCluster({
      nodes: 3,
      config: { 'min.insync.replicas': '2', 'broker.session.timeout.ms': '60000' },
      disk: (node) => (node === 3 ? disk : new NodeDisk()),
      configOf: (node) => (node === 3 ? { 'metadata.log.dir': first!, 'log.dirs': `${first!},${second!}` } : {}),
    });
    await createTopic(at(1), 't', PARTITIONS, 3);
    const { components } = cluster.node(3).broker;
    await until('the controller knows where replicas are', () =>
      components.metadata.image.topics.byName('t')!.partitions.every(({ index, replicas, directories: reported }) => {
        return (
          reported[replicas.indexOf(components.config.nodeId)] ===
          components.directories.placed({ topic: 't', partition: index })?.at.id
        );
      }),
    );
    const existing = new Set(
      Array.from({ length: PARTITIONS }, (_, index) => index).filter(
        (partition) => components.directories.placed({ topic: 't', partition })?.at.path === second,
      ),
    );
    expect(existing.size).toBe(PARTITIONS / 2);
    const acknowledged = Array.from({ length: PARTITIONS }, (): string[] => []);
    let isOver = false;
    const writers = acknowledged.map(async (values, index) => {
      for (let count = 0; !isOver; count++) {
        const value = `${index}/${count}`;
        const error = await produce(at(leaders()[index]!), 't', index, value).catch(
          (reason) => asError(reason).message,
        );
        if (error === 'NONE') values.push(value);
        await new Promise(setImmediate);
      }
    });
    await until('every partition has records', () => acknowledged.every(({ length }) => length > 5));
    const before = leaders();
    disk.broken = second;
    await until('other brokers lead its partitions', () =>
      leaders().every((leader, index) => leader !== 3 || !existing.has(index)),
    );
    const counts = acknowledged.map(({ length }) => length);
    await until('every partition accepts writes again', () =>
      acknowledged.every(({ length }, index) => length > counts[index]! + 5),
    );
    isOver = true;
    await Promise.all(writers);
    const now = leaders();
    for (const [index, leader] of before.entries()) if (!existing.has(index)) expect(now[index]).toBe(leader);
    for (const [index, values] of acknowledged.entries()) {
      const kept = new Set(await valuesOf(at(now[index]!), 't', index));
      expect(values.filter((value) => !kept.has(value))).toEqual([]);
    }
    expect((await heldBy(at(3)))['second']).toBe('KAFKA_STORAGE_ERROR');
    expect(cluster.ended).toEqual([]);
    disk.broken = undefined;
    await cluster.restart(3);
    await until('all are in sync again', () =>
      cluster!
        .node(1)
        .broker.components.metadata.image.topics.byName('t')!
        .partitions.every(({ isr }) => isr.length === 3),
    );
  });

  it('creates a new replica in the directory that was requested in advance', async () => {
    const [first, second] = await directories('first', 'second');
    root = dirname(first!);
    cluster = await startTestCluster({
      nodes: 2,
      configOf: (node) => (node === 2 ? { 'log.dirs': `${first!},${second!}` } : {}),
    });
    const assignments = [{ partitionIndex: 0, brokerIds: [1] }];
    const topic = { name: 't', numPartitions: -1, replicationFactor: -1, assignments, configs: [] };
    await at(1)(CreateTopics, 7, { topics: [topic], timeoutMs: 10_000 });
    expect(await produce(at(1), 't', 0, 'a')).toBe('NONE');
    expect(await moveTo(at(2), second!, 't', [0])).toEqual(['REPLICA_NOT_AVAILABLE']);
    const partitions = [{ partitionIndex: 0, replicas: [2] }];
    await at(1)(AlterPartitionReassignments, 0, { timeoutMs: 10_000, topics: [{ name: 't', partitions }] });
    await until('it has moved', () => leaders().join() === '2');
    expect(await heldBy(at(2))).toEqual({ first: '', second: 't-0' });
    await until('the node serves it', async () => (await valuesOf(at(2), 't', 0)).join() === 'a');
  });

  it('stops the broker if it was the last directory or held the metadata', async () => {
    const dirs = await directories('a', 'b');
    root = dirname(dirs[0]!);
    for (const broken of [dirs[0]!, root]) {
      const disk = new BreakableDisk();
      const broker = await startTestBroker({ dataDir: dirs[0]!, disk, config: { 'log.dirs': dirs.join(',') } });
      const send: SendRequest = (api, version, body) => broker.send(api, version, body);
      const topic = broken === root ? 'all' : 'one';
      await createTopic(send, topic, 2);
      disk.broken = broken + sep;
      const writes = [0, 1].map((index) => produce(send, topic, index, 'x').catch(() => 'ended'));
      await until('the broker stops', () => !broker.broker.ready);
      await Promise.all(writes);
      await broker.stop().catch(() => {});
      disk.broken = undefined;
    }
  });
});
