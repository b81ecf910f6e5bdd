import { cp, mkdir, readdir, rm, writeFile } from 'node:fs/promises';
import { dirname } from 'node:path';
import { afterEach, beforeEach, describe, expect, it } from '@jest/globals';
import { ZERO_UUID } from '@trunkline/kernel';
import { DeleteTopics } from '@trunkline/kafka-protocol';
import { startTestBroker, type TestBroker, until } from '@trunkline/test-support';
import { type SendRequest, createTopic, directories, heldBy, moveTo, produce, valuesOf } from '../../test/requests.js';

let dirs: readonly string[];
let broker: TestBroker | undefined;
const send: SendRequest = (api, version, body) => broker!.send(api, version, body);

beforeEach(async () => {
  dirs = await directories('a', 'b', 'c');
});
afterEach(async () => {
  await broker?.stop();
  broker = undefined;
  await rm(dirname(dirs[0]!), { recursive: true, force: true });
});

const start = async (paths: readonly string[] = dirs, config = {}): Promise<void> => {
  broker = await startTestBroker({ dataDir: dirs[0]!, config: { 'log.dirs': paths.join(','), ...config } });
};
const stop = async (): Promise<void> => {
  await broker?.stop();
  broker = undefined;
};

describe('a broker with several data directories', () => {
  it('places new replicas in the emptiest directory, finds them after a restart, and describes each directory', async () => {
    await start();
    await createTopic(send, 't', 6);
    const held = await heldBy(send);
    expect(Object.values(held).map((names) => names.split(' ').length)).toEqual([2, 2, 2]);
    for (let index = 0; index < 6; index++) expect(await produce(send, 't', index, `v${index}`)).toBe('NONE');
    await broker!.restart();
    expect(await heldBy(send)).toEqual(held);
    for (let index = 0; index < 6; index++) expect(await valuesOf(send, 't', index)).toEqual([`v${index}`]);
    const { metadata, directories: own, config } = broker!.broker.components;
    await until('the controller knows where replicas are', () =>
      metadata.image.topics.byName('t')!.partitions.every(({ index, directories: [reported] }) => {
        return reported === own.placed({ topic: 't', partition: index })!.at.id;
      }),
    );
    expect(metadata.image.brokers.get(config.nodeId)!.logDirs).toHaveLength(3);
  });

  it('adopts a former single directory unchanged', async () => {
    await start([dirs[0]!]);
    await createTopic(send, 'old', 1);
    await produce(send, 'old', 0, 'kept');
    await stop();
    await start();
    expect(await valuesOf(send, 'old', 0)).toEqual(['kept']);
    for (const name of ['new', 'newer']) await createTopic(send, name, 1);
    expect(await heldBy(send)).toEqual({ a: 'old-0', b: 'new-0', c: 'newer-0' });
  });

  it('moves a replica while it is written and read', async () => {
    await start(dirs.slice(0, 2));
    await createTopic(send, 't', 1);
    const values: string[] = [];
    const write = async (): Promise<void> => {
      values.push(`v${values.length}`);
      expect(await produce(send, 't', 0, values.at(-1)!)).toBe('NONE');
    };
    for (let count = 0; count < 50; count++) await write();
    expect(await heldBy(send)).toEqual({ a: 't-0', b: '' });
    expect(await moveTo(send, dirs[1]!, 't', [0])).toEqual(['NONE']);
    await until('it has moved', async () => {
      await write();
      return (await heldBy(send))['b'] === 't-0' && (await heldBy(send))['a'] === '';
    });
    await write();
    expect(await valuesOf(send, 't', 0)).toEqual(values);
    await broker!.restart();
    expect(await valuesOf(send, 't', 0)).toEqual(values);
    expect(await heldBy(send)).toEqual({ a: '', b: 't-0' });
    expect((await readdir(dirs[1]!)).filter((name) => name.startsWith('t-'))).toEqual(['t-0']);
    expect(await readdir(`${dirs[1]!}/t-0`)).not.toContain('future-replica');
  });

  it('resumes a move after a restart, and cancels one on request', async () => {
    const rate = { 'replica.alter.log.dirs.io.max.bytes.per.second': '1' };
    await start(dirs, rate);
    await createTopic(send, 't', 1);
    const values = Array.from({ length: 5 }, (_, count) => `${count}`.repeat(700_000)); // One is copied at a time.
    for (const value of values) await produce(send, 't', 0, value);
    expect(await moveTo(send, dirs[1]!, 't', [0])).toEqual(['NONE']);
    expect(await heldBy(send)).toEqual({ a: 't-0', b: 't-0+', c: '' });
    await broker!.restart();
    expect(await heldBy(send)).toEqual({ a: 't-0', b: 't-0+', c: '' });
    expect(await moveTo(send, dirs[2]!, 't', [0])).toEqual(['NONE']);
    expect(await heldBy(send)).toEqual({ a: 't-0', b: '', c: 't-0+' });
    expect(await moveTo(send, dirs[0]!, 't', [0])).toEqual(['NONE']);
    expect(await heldBy(send)).toEqual({ a: 't-0', b: '', c: '' });
    expect(await moveTo(send, dirs[2]!, 't', [0])).toEqual(['NONE']);
    await broker!.restart({ 'replica.alter.log.dirs.io.max.bytes.per.second': '1000000000' });
    await until('it has moved', async () => (await heldBy(send))['c'] === 't-0' && (await heldBy(send))['a'] === '');
    expect((await valuesOf(send, 't', 0)).map((value) => value.slice(0, 3))).toEqual([
      '000',
      '111',
      '222',
      '333',
      '444',
    ]);
  });

  it('rejects invalid move requests', async () => {
    await start(dirs.slice(0, 2));
    await createTopic(send, 't', 1);
    expect(await moveTo(send, '/nowhere', 't', [0])).toEqual(['LOG_DIR_NOT_FOUND']);
    expect(await moveTo(send, dirs[1]!, 't', [7])).toEqual(['UNKNOWN_TOPIC_OR_PARTITION']);
    expect(await moveTo(send, dirs[0]!, 't', [0])).toEqual(['NONE']);
  });

  it('uses the directory known to the controller for a duplicated replica, and sets the other aside', async () => {
    await start(dirs.slice(0, 2));
    await createTopic(send, 't', 1);
    await produce(send, 't', 0, 'a');
    const { metadata, directories: own } = broker!.broker.components;
    const id = own.all[0]!.id;
    await until('the controller knows', () => metadata.image.topics.byName('t')!.partitions[0]!.directories[0] === id);
    await stop();
    await cp(`${dirs[0]!}/t-0`, `${dirs[1]!}/t-0`, { recursive: true });
    await start(dirs.slice(0, 2));
    await produce(send, 't', 0, 'b');
    expect(await valuesOf(send, 't', 0)).toEqual(['a', 'b']);
    expect(await heldBy(send)).toEqual({ a: 't-0', b: '' });
    expect((await readdir(dirs[1]!)).filter((name) => name.endsWith('-stray'))).toHaveLength(1);
  });

  it('sets aside the leftovers of deleted topics in every directory', async () => {
    await start(dirs.slice(0, 2));
    await createTopic(send, 'gone', 2);
    await stop();
    const lists = await Promise.all(dirs.slice(0, 2).map((dir) => readdir(dir)));
    const found = lists.map((names) => names.find((name) => name.startsWith('gone-'))!);
    for (const [at, name] of found.entries())
      await cp(`${dirs[at]!}/${name}`, `${dirs[2]!}/${name}`, { recursive: true });
    await start(dirs.slice(0, 2));
    await send(DeleteTopics, 6, { topics: [{ name: 'gone', topicId: ZERO_UUID }], timeoutMs: 10_000 });
    await stop();
    for (const [at, name] of found.entries())
      await cp(`${dirs[2]!}/${name}`, `${dirs[at]!}/${name}`, { recursive: true });
    await start(dirs.slice(0, 2));
    for (const [at, name] of found.entries()) {
      const names = (await readdir(dirs[at]!)).filter((each) => each.startsWith('gone-'));
      expect(names).toEqual([expect.stringMatching(new RegExp(`^${name}\\..*-stray$`))]);
    }
  });
});

describe('unusable data directories', () => {
  it('are rejected if locked, of another node, a copy, or holding another metadata log', async () => {
    await start([dirs[1]!], { 'node.id': '7' });
    const duplicate = startTestBroker({ config: { 'log.dirs': `${dirs[0]!},${dirs[1]!}` }, dataDir: dirs[0]! });
    await expect(duplicate).rejects.toThrow(`${dirs[1]!} cannot be used: it is locked by another process`);
    await stop();
    await expect(start(dirs.slice(0, 2))).rejects.toThrow(/holds a metadata log, and this node keeps its own in .*a/);
    await rm(`${dirs[1]!}/__cluster_metadata-0`, { recursive: true });
    await expect(start(dirs.slice(0, 2))).rejects.toThrow(/b\/meta.properties says node.id=7/);
    await mkdir(dirs[2]!, { recursive: true });
    await cp(`${dirs[0]!}/meta.properties`, `${dirs[2]!}/meta.properties`);
    await expect(start([dirs[0]!, dirs[2]!])).rejects.toThrow(/both say directory.id=.*one is a copy of the other/);
  });

  it('are taken offline if their disk fails, and prevent the start if they hold the metadata', async () => {
    await start(dirs.slice(0, 2));
    await createTopic(send, 't', 2);
    await produce(send, 't', 0, 'a');
    await produce(send, 't', 1, 'b');
    // One partition is in each directory; the order depends on the disk.
    const [kept, gone] = (await heldBy(send))['a'] === 't-0' ? [0, 1] : [1, 0];
    const values = [['a'], ['b']];
    await stop();
    await cp(dirs[1]!, `${dirs[1]!}-kept`, { recursive: true });
    await rm(dirs[1]!, { recursive: true });
    await writeFile(dirs[1]!, 'no directory');
    await start(dirs.slice(0, 2));
    expect(await heldBy(send)).toEqual({ a: `t-${kept}`, b: 'KAFKA_STORAGE_ERROR' });
    expect(await valuesOf(send, 't', kept)).toEqual(values[kept]);
    await expect(valuesOf(send, 't', gone)).rejects.toThrow('KAFKA_STORAGE_ERROR');
    expect(await moveTo(send, dirs[1]!, 't', [kept])).toEqual(['KAFKA_STORAGE_ERROR']);
    await createTopic(send, 'u', 2);
    expect((await heldBy(send))['a']).toBe(`t-${kept} u-0 u-1`);
    await stop();
    await rm(dirs[1]!);
    await cp(`${dirs[1]!}-kept`, dirs[1]!, { recursive: true });
    await start(dirs.slice(0, 2));
    expect(await valuesOf(send, 't', gone)).toEqual(values[gone]);
    await stop();
    const metadataDir = `${dirs[2]!}/x`;
    await writeFile(dirs[2]!, 'no directory');
    await expect(start(dirs.slice(0, 2), { 'metadata.log.dir': metadataDir })).rejects.toThrow(`${metadataDir} cannot`);
  });
});
