import { rm } from 'node:fs/promises';
import { dirname } from 'node:path';
import { afterEach, describe, expect, it } from '@jest/globals';
import { type DiskFile, silentLogger } from '@trunkline/kernel';
import { NodeDisk } from '@trunkline/platform';
import { errorName, FindCoordinator, OffsetCommit } from '@trunkline/kafka-protocol';
import {
  SimDisk,
  startTestBroker,
  startTestCluster,
  type TestBroker,
  type TestCluster,
  until,
} from '@trunkline/test-support';
import { type SendRequest, createTopic, directories, produce, valuesOf } from '../../../test/requests.js';
import { TestPartition } from '../../../test/test-partition.js';

/** While `code` is set, every write fails, except those of the metadata log if `sparesMetadata`. */
class FullDisk extends NodeDisk {
  code: string | undefined;
  sparesMetadata = true;
  metadataFailures = 0;

  override async open(path: string): Promise<DiskFile> {
    const file = await super.open(path);
    const [write, writeNow] = [file.write.bind(file), file.writeNow.bind(file)];
    const check = (): void => {
      if (this.code === undefined || (this.sparesMetadata && path.includes('__cluster_metadata'))) return;
      if (path.includes('__cluster_metadata')) this.metadataFailures += 1;
      throw Object.assign(new Error(`${this.code}: simulated`), { code: this.code });
    };
    file.write = async (...args) => (check(), write(...args));
    const writeAndSync = file.writeAndSync!.bind(file);
    file.writeAndSync = async (...args) => (check(), writeAndSync(...args));
    file.writeNow = (...args) => (check(), writeNow(...args));
    return file;
  }
}

let broker: TestBroker | undefined;
let cluster: TestCluster | undefined;
let scratch: string | undefined;
const send: SendRequest = (...request) => broker!.send(...request);
afterEach(async () => {
  await broker?.stop();
  await cluster?.stop();
  if (scratch !== undefined) await rm(scratch, { recursive: true, force: true });
  broker = cluster = scratch = undefined;
});

describe('a single broker whose disk was full', () => {
  it.each([
    { code: 'ENOSPC', names: ['a'] },
    { code: 'EDQUOT', names: ['a', 'b'] },
  ])('is not ready during $code, and then accepts records again (directories: $names)', async ({ code, names }) => {
    const dirs = await directories(...names);
    scratch = dirname(dirs[0]!);
    const disk = new FullDisk();
    broker = await startTestBroker({ disk, dataDir: dirs[0]!, config: { 'log.dirs': dirs.join() } });
    await createTopic(send, 't', 1);
    expect(await produce(send, 't', 0, 'a')).toBe('NONE');
    disk.code = code;
    expect(await produce(send, 't', 0, 'lost')).toBe('KAFKA_STORAGE_ERROR');
    await createTopic(send, 'u', 1);
    const problem = { severity: 'unavailable', message: expect.stringContaining(code) };
    expect([broker.broker.ready, broker.broker.problems()]).toEqual([false, [problem, problem]]);
    disk.code = undefined;
    await until('it is ready', () => broker!.broker.ready);
    expect([await produce(send, 't', 0, 'b'), await produce(send, 'u', 0, 'c')]).toEqual(['NONE', 'NONE']);
    expect(await valuesOf(send, 't', 0)).toEqual(['a', 'b']);
    expect(broker.broker.problems()).toEqual([]);
  });

  it('completes a metadata change that was waiting for space, and can be stopped during such a wait', async () => {
    const disk = new FullDisk();
    disk.sparesMetadata = false;
    broker = await startTestBroker({ disk });
    disk.code = 'ENOSPC';
    const created = createTopic(send, 't', 1).then(() => 'created', String);
    await until('it is not ready', () => !broker!.broker.ready);
    expect(broker.broker.problems()).toMatchObject([{ severity: 'unavailable' }]);
    disk.code = undefined;
    expect([await created, await produce(send, 't', 0, 'a'), broker.broker.ready]).toEqual(['created', 'NONE', true]);

    disk.code = 'ENOSPC';
    const abandoned = createTopic(send, 'u', 1).then(() => 'created', String);
    await until('it is not ready', () => !broker!.broker.ready);
    await broker.broker.close().catch(() => {}); // It cannot record its shutdown.
    expect(await abandoned).not.toBe('created');
    scratch = broker.dataDir;
    broker = undefined;
  });

  it('coordinates groups again', async () => {
    const disk = new FullDisk();
    scratch = dirname((await directories('a'))[0]!);
    broker = await startTestBroker({ disk, dataDir: scratch, config: { 'offsets.topic.num.partitions': '1' } });
    await createTopic(send, 't', 1);
    await send(FindCoordinator, 3, { key: 'g', keyType: 0 });
    const commit = async (): Promise<string> => {
      const topics = [{ name: 't', partitions: [{ partitionIndex: 0, committedOffset: 1n, committedMetadata: '' }] }];
      const request = { groupId: 'g', generationIdOrMemberEpoch: -1, memberId: '', topics };
      return errorName((await send(OffsetCommit, 8, request)).topics[0]!.partitions[0]!.errorCode);
    };
    expect(await commit()).toBe('NONE');
    disk.code = 'ENOSPC';
    expect(await commit()).not.toBe('NONE');
    disk.code = undefined;
    await until('a commit succeeds', async () => (await commit()) === 'NONE');
  });

  it('loses nothing that it serves after a failed sync, even in a later power cut', async () => {
    const disk = new SimDisk({ seed: 1, odds: { keptPercent: 0 } });
    const options = { dataDir: '/data', config: { 'trunkline.disk.reserve.bytes': '0' } };
    broker = await startTestBroker({ ...options, disk: disk.process() });
    await createTopic(send, 't', 1);
    disk.fail('sync', /t-0.*\.log$/, 'ENOSPC');
    expect(await produce(send, 't', 0, 'x'.repeat(2000))).toBe('KAFKA_STORAGE_ERROR');
    await until('a record is acknowledged', async () => (await produce(send, 't', 0, 'b')) === 'NONE');
    const served = await valuesOf(send, 't', 0);
    disk.crash();
    await broker.stop().catch(() => {});
    broker = await startTestBroker({ ...options, disk: disk.process() });
    expect(await valuesOf(send, 't', 0)).toEqual(served);
  });

  it('stays down if records that it acknowledged before a failed sync are gone', async () => {
    const disk = new SimDisk({ seed: 1 });
    const errors: string[] = [];
    const logger = { ...silentLogger, error: (message: string) => void errors.push(message) };
    const config = { 'trunkline.disk.reserve.bytes': '0', flush: 'os' };
    broker = await startTestBroker({ dataDir: '/data', disk, config, logger });
    await createTopic(send, 't', 1);
    expect(await produce(send, 't', 0, 'a')).toBe('NONE');
    await (await disk.open(`/data/t-0/${'0'.repeat(20)}.log`)).truncate(0); // The kernel drops the unwritten pages.
    disk.fail('sync', /t-0.*\.log$/, 'ENOSPC');
    await expect(broker.broker.components.replicas.partition('t', 0)!.log.flush()).rejects.toThrow('ENOSPC');
    await until('it is fatal', () => broker!.broker.problems().some(({ severity }) => severity === 'fatal'));
    expect(errors).toContainEqual(expect.stringContaining('offsets 0 to 0 were acknowledged and are lost'));
    expect(await produce(send, 't', 0, 'b')).not.toBe('NONE');
  });
});

describe('a cluster in which the disk of a leader was full', () => {
  async function start(replicas: number[], minIsr: number): Promise<[TestPartition, FullDisk]> {
    const disk = new FullDisk();
    cluster = await startTestCluster({ nodes: 3, disk: (node) => (node === 2 ? disk : new NodeDisk()) });
    const partition = new TestPartition(cluster);
    await partition.create(replicas, minIsr);
    await partition.produce(2);
    return [partition, disk];
  }

  it('continues on another leader, and takes the replica back', async () => {
    const [partition, disk] = await start([2, 1, 3], 2);
    disk.code = 'ENOSPC';
    expect(await produce(partition.at(2), 't', 0, 'rejected')).toBe('KAFKA_STORAGE_ERROR');
    await partition.inSync(1, 3);
    await partition.produce(2);
    expect(cluster!.node(2).broker.ready).toBe(false);
    disk.code = undefined;
    await partition.inSync(1, 2, 3);
    await until('node 2 is ready', () => partition.problems(2).length === 0);
    const values = await valuesOf(partition.at(partition.state.leader), 't', 0);
    expect(values.filter((value) => value !== 'rejected')).toEqual(partition.acknowledged);
    await until('it has the same', async () => (await valuesOf(partition.at(2), 't', 0)).join() === values.join());
  });

  it('takes the replica back, and reports it only once, if the metadata log had no space either', async () => {
    const [partition, disk] = await start([2, 1, 3], 2);
    const { leaderEpoch } = partition.state;
    disk.sparesMetadata = false;
    disk.code = 'ENOSPC';
    await produce(partition.at(2), 't', 0, 'rejected');
    await partition.inSync(1, 3);
    await until('the metadata log has retried for several recovery rounds', () => disk.metadataFailures > 5);
    expect(partition.state.leaderEpoch).toBe(leaderEpoch + 1);
    disk.code = undefined;
    await partition.inSync(1, 2, 3);
    expect(cluster!.ended).toEqual([]);
  });

  it('keeps the last in-sync replica as the leader, in a new leader epoch', async () => {
    const [partition, disk] = await start([2, 3], 1);
    await cluster!.stopNode(3);
    await partition.inSync(2);
    const { leaderEpoch } = partition.state;
    disk.code = 'ENOSPC';
    expect(await produce(partition.at(2), 't', 0, 'rejected')).toBe('KAFKA_STORAGE_ERROR');
    disk.code = undefined;
    await partition.produce(1);
    expect(partition.state.leaderEpoch).toBeGreaterThan(leaderEpoch);
    expect(await valuesOf(partition.at(2), 't', 0)).toEqual(partition.acknowledged);
  });
});
