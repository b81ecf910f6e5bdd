import { existsSync, readFileSync, readdirSync, rmSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { describe, expect, it } from '@jest/globals';
import { firstDirectoryId, formatDirectory } from '@trunkline/broker';
import { folder } from '@trunkline/claims';
import { Backups, EmbeddedBroker, embedded } from '@trunkline/engine-embedded';
import { nodeId } from '@trunkline/kernel';
import { NodeDisk, nodeRandom } from '@trunkline/platform';
import { freePort, until } from '@trunkline/test-support';
import { CommandLine } from '../command.js';
import { RecoveryApp } from '../recovery-app.js';
import { type Connection, afterCut, afterTest, connect, scratch } from './fixture.js';

const SETTINGS = { 'log.cleaner.backoff.ms': '10', 'transaction.state.log.num.partitions': '2' };
const COMPACTED = {
  'cleanup.policy': 'compact',
  'segment.ms': '1',
  'min.cleanable.dirty.ratio': '0',
  'delete.retention.ms': '0',
};

async function start(dataDir: string, port = 0, more = {}) {
  const broker = await EmbeddedBroker.start({
    dataDir,
    listeners: `PLAINTEXT://127.0.0.1:${port}`,
    set: { ...SETTINGS, ...more },
  });
  afterTest(() => broker.close());
  return { broker, ...connect(broker.bootstrap) };
}

async function setUp(port = 0) {
  const path = scratch();
  const backups = new Backups(folder(path('backups')));
  let count = 0;
  const restore = async (id?: number, at = 0) => {
    const dataDir = path(`restored-${(count += 1)}`);
    await backups.restore({ dataDir, id });
    return start(dataDir, at);
  };
  const chunks = () => readdirSync(path('backups')).filter((name) => name.startsWith('chunk-'));
  const chunkWith = (text: string) =>
    chunks()
      .map((name) => join(path('backups'), name))
      .find((file) => readFileSync(file).includes(text))!;
  return { path, backups, restore, chunks, chunkWith, live: await start(path('live'), port) };
}

async function keysOf({ topics }: Connection, topic: string) {
  return (await topics.read(topic)).map(({ key }) => key);
}

describe('a restored broker', () => {
  it('has the records of a padded segment, whose zeros are not backed up', async () => {
    const { path, backups, restore, chunkWith, live } = await setUp();
    const values = Array.from({ length: 20 }, (_, index) => `padded-${index}`);
    const zeros = Buffer.alloc(100);
    await live.create('orders');
    await live.send('orders', ...values);
    await backups.create(live.broker);

    expect(readFileSync(path('live/orders-0/00000000000000000000.log')).includes(zeros)).toBe(true);
    expect(readFileSync(chunkWith('padded-19')).includes(zeros)).toBe(false);
    expect(await (await restore()).values('orders')).toEqual(values);
  });

  it('has the records, offsets and topics of the cut, and nothing later', async () => {
    const { backups, restore, live } = await setUp();
    await live.create('orders');
    await live.create('empty');
    await live.send('orders', 'a', 'b');
    const position = { topic: 'orders', partition: 0 };
    (await live.admin.groups.alterOffsets('billing', [{ ...position, offset: 1 }])).check();
    await backups.create(
      afterCut(live.broker, async () => {
        await live.send('orders', 'later');
        (await live.admin.groups.alterOffsets('billing', [{ ...position, offset: 3 }])).check();
        await live.create('later');
      }),
    );

    const restored = await restore();
    await restored.send('orders', 'c');
    await restored.send('empty', 'first');
    expect(await restored.values('orders')).toEqual(['a', 'b', 'c']);
    expect(await restored.values('empty')).toEqual(['first']);
    const offsets = await restored.admin.groups.listOffsets([{ groupId: 'billing' }]);
    expect(offsets.value('billing').value(position)).toMatchObject({ offset: 1 });
    expect((await restored.admin.topics.list()).map(({ name }) => name).toSorted()).toEqual(['empty', 'orders']);
  });

  it('aborts the open transaction, also if its producer survives and commits', async () => {
    const port = await freePort();
    const { backups, restore, live } = await setUp(port);
    await Promise.all([live.create('left'), live.create('right')]);
    const producer = live.client.producer({ transactionalId: 'transfer' });
    await producer.initTransactions();
    for (const value of ['committed', 'aborted']) {
      producer.beginTransaction();
      await Promise.all(['left', 'right'].map((topic) => producer.send({ topic, value })));
      await (value === 'committed' ? producer.commitTransaction() : producer.abortTransaction());
    }
    producer.beginTransaction();
    await producer.send({ topic: 'left', value: 'open' });
    await backups.create(live.broker);
    await producer.send({ topic: 'right', value: 'open' });
    await live.broker.close();

    const restored = await restore(undefined, port);
    await expect(producer.commitTransaction()).rejects.toThrow(/INVALID_PRODUCER_ID_MAPPING|PRODUCER_FENCED/);
    const successor = restored.client.producer({ transactionalId: 'transfer' });
    await successor.initTransactions();
    await successor.transaction(() =>
      Promise.all(['left', 'right'].map((topic) => successor.send({ topic, value: 'new' }))),
    );
    await until('the markers are written', async () => (await restored.values('left')).includes('new'));
    await until('the markers are written', async () => (await restored.values('right')).includes('new'));
    expect(await restored.values('left')).toEqual(['committed', 'new']);
    expect(await restored.values('right')).toEqual(['committed', 'new']);
  });

  it('serves the old and new work of an application', async () => {
    const { backups, restore, live } = await setUp();
    const app = new RecoveryApp();
    afterTest(() => app.close());
    await app.workBefore(live.broker.bootstrap);
    await backups.create(live.broker);
    await app.workAtRisk(live.broker.bootstrap);

    await app.checkAfter((await restore()).broker.bootstrap);
  });

  it('can be backed up with records that a later backup had deleted', async () => {
    const { backups, restore, live } = await setUp();
    await live.create('orders');
    for (const value of ['a', 'b']) await live.send('orders', value).then(() => backups.create(live.broker));
    (await live.admin.topics.deleteRecords([{ topic: 'orders', partition: 0, before: 1 }])).check();
    await backups.create(live.broker);
    await backups.create((await restore(2)).broker);

    expect(await (await restore()).values('orders')).toEqual(['a', 'b']);
  });

  it('can be backed up to the same location after it has diverged', async () => {
    const { backups, restore, live } = await setUp();
    await live.create('orders');
    await live.send('orders', 'shared');
    await backups.create(live.broker);
    await live.send('orders', 'lost');
    await backups.create(live.broker);
    const restored = await restore(1);
    await restored.send('orders', 'other', 'more');
    await backups.create(restored.broker);

    expect(await (await restore()).values('orders')).toEqual(['shared', 'other', 'more']);
  });
});

describe('a backup', () => {
  it('copies only new records, and nothing in a dry run', async () => {
    const { path, backups, restore, live } = await setUp();
    await live.create('orders');
    const large = Array.from({ length: 20 }, (_, index) => `${index}`.padEnd(500_000, '.'));
    await live.send('orders', ...large);
    expect((await backups.create(live.broker, { dryRun: true })).copiedBytes).toBeGreaterThan(10_000_000);
    expect(existsSync(path('backups'))).toBe(false);
    await backups.create(live.broker);
    await live.send('orders', 'small');

    expect((await backups.create(live.broker)).copiedBytes).toBeLessThan(200);
    expect((await backups.create(live.broker)).copiedBytes).toBe(0);
    expect(await (await restore()).values('orders')).toEqual([...large, 'small']);
  });

  it('keeps a value that is overwritten after the cut, and then lets compaction resume', async () => {
    const { backups, restore, live } = await setUp();
    const other = await start(scratch()('other'));
    await Promise.all([live, other].map((each) => each.create('prices', COMPACTED)));
    const compact = async (each: Connection, key: string) => {
      await each.put('prices', key, 'old');
      await each.put('prices', key, 'new');
      await until('compaction', async () => (await keysOf(each, 'prices')).filter((one) => one === key).length === 1);
    };
    await live.put('prices', 'tea', 'old');
    await backups.create(
      afterCut(live.broker, async () => {
        await live.put('prices', 'tea', 'new');
        // A second broker in this process shows that there was time for several cleanings.
        for (const key of ['a', 'b', 'c']) await compact(other, key);
      }),
    );

    expect(await (await restore()).values('prices')).toEqual(['old']);
    await until('compaction resumes', async () => (await live.values('prices')).join() === 'new');
  });

  it('does not revive a key whose tombstone was compacted away between two backups', async () => {
    const { backups, restore, live } = await setUp();
    await live.create('prices', COMPACTED);
    await live.put('prices', 'deleted', 'value');
    await live.put('prices', 'kept', 'value');
    await backups.create(live.broker);
    await live.put('prices', 'deleted', null);
    await live.put('prices', 'last', 'value');
    await until('the tombstone is removed', async () => !(await keysOf(live, 'prices')).includes('deleted'));
    await backups.create(live.broker);

    expect(await keysOf(await restore(), 'prices')).toEqual(['kept', 'last']);
  });

  it.each(['records', 'topic'])('takes a new cut after a deletion of the %s that it needs', async (deleted) => {
    const { backups, restore, live } = await setUp();
    await Promise.all([live.create('input'), live.create('output')]);
    await live.send('input', 'work');
    await backups.create(
      afterCut(live.broker, async () => {
        await live.send('output', 'done');
        if (deleted === 'topic') (await live.admin.topics.delete(['input'])).check();
        else (await live.admin.topics.deleteRecords([{ topic: 'input', partition: 0, before: 1 }])).check();
      }),
    );

    expect(await (await restore()).values('output')).toEqual(['done']);
  });

  it('keeps a log start that lies inside a batch or a chunk', async () => {
    const { backups, restore, live } = await setUp();
    await live.create('orders');
    await live.send('orders', 'a');
    await Promise.all(['b', 'c', 'd'].map((value) => live.send('orders', value)));
    await backups.create(live.broker);
    (await live.admin.topics.deleteRecords([{ topic: 'orders', partition: 0, before: 3 }])).check();
    await backups.create(live.broker);

    const { admin } = await restore();
    const offsetAt = async (at: 'earliest' | 'latest') =>
      (await admin.offsets.list([{ topic: 'orders', partition: 0, at }])).values()[0]!.offset;
    expect({ start: await offsetAt('earliest'), end: await offsetAt('latest') }).toEqual({ start: 3, end: 4 });
  });

  it('works on an engine whose broker is in memory', async () => {
    const { backups, restore } = await setUp();
    const engine = embedded({ memory: true, listeners: 'PLAINTEXT://127.0.0.1:0' });
    afterTest(() => engine.close());
    await expect(backups.create(engine)).rejects.toThrow('the engine is not started');
    await engine.start();
    const { create, send } = connect(engine.bootstrap!);
    await create('orders');
    await send('orders', 'a');
    await backups.create(engine);

    expect(await (await restore()).values('orders')).toEqual(['a']);
  });

  it('works on a single broker that is the only voter of a quorum', async () => {
    const { path, backups, restore } = await setUp();
    const port = await freePort();
    await formatDirectory(new NodeDisk(), path('voter'), {
      clusterId: 'one',
      nodeId: nodeId(1),
      directoryId: firstDirectoryId('one', nodeId(1)),
    });
    const voter = await start(path('voter'), port, { 'controller.quorum.voters': `1@127.0.0.1:${port}` });
    await voter.create('orders');
    await voter.send('orders', 'a');
    await backups.create(voter.broker);

    const restored = await restore();
    await restored.send('orders', 'b');
    expect(await restored.values('orders')).toEqual(['a', 'b']);
  });

  it("is rejected in the location of another broker's backups", async () => {
    const { path, backups, live } = await setUp();
    await backups.create(live.broker);
    const blank = await start(path('blank'));
    await expect(backups.create(blank.broker)).rejects.toThrow('this location holds backups of cluster');
  });

  it.each([
    ['broker', () => nodeRandom.uuid()],
    ['initial voter', () => firstDirectoryId('shop', nodeId(1))],
  ])('is rejected for a blank %s with the same cluster id', async (_kind, directoryId) => {
    const { path, backups } = await setUp();
    const startBlank = async (dir: string) => {
      await formatDirectory(new NodeDisk(), dir, { clusterId: 'shop', nodeId: nodeId(1), directoryId: directoryId() });
      const { broker, create } = await start(dir);
      await create('orders');
      return broker;
    };
    await backups.create(await startBlank(path('lost')));
    await expect(backups.create(await startBlank(path('blank')))).rejects.toThrow('has none of their topics');
  });

  it('is not older than one that has overtaken it', async () => {
    const { backups, restore, live } = await setUp();
    await live.create('orders');
    await backups.create(afterCut(live.broker, () => live.send('orders', 'a').then(() => backups.create(live.broker))));

    expect(await backups.list()).toHaveLength(2);
    expect(await (await restore()).values('orders')).toEqual(['a']);
  });

  it('continues after all topics were deleted, and after a restore of them', async () => {
    const { backups, restore, live } = await setUp();
    await live.create('orders');
    await backups.create(live.broker);
    (await live.admin.topics.delete(['orders'])).check();
    expect(await backups.create(live.broker)).toMatchObject({ partitions: 0 });
    expect(await backups.create((await restore(1)).broker)).toMatchObject({ partitions: 1 });
  });
});

describe('a restore', () => {
  const flip = (file: string) => writeFileSync(file, readFileSync(file).fill(0x58, 90, 91));

  it.each([
    ['a changed chunk', flip, 'does not match its checksum'],
    ['a missing chunk', (file: string) => rmSync(file), 'is missing'],
    ['a changed manifest', (file: string) => flip(join(file, '../backup-0000000001')), 'its manifest does not match'],
  ])('detects %s before it writes, and a full backup repairs the location', async (_name, damage, message) => {
    const { path, backups, restore, chunkWith, live } = await setUp();
    await live.create('orders');
    await live.send('orders', 'precious'.repeat(10));
    await backups.create(live.broker);
    damage(chunkWith('precious'));

    await expect(backups.restore({ dataDir: path('target') })).rejects.toThrow(message);
    expect(existsSync(path('target'))).toBe(false);
    await backups.create(live.broker, { full: true });
    expect(await (await restore()).values('orders')).toEqual(['precious'.repeat(10)]);
  });

  it('warns of records that retention would delete, and keeps them on request', async () => {
    const { path, backups, live } = await setUp();
    await Promise.all([live.create('old', { 'retention.ms': '1' }), live.create('recent')]);
    await Promise.all([live.send('old', 'a'), live.send('recent', 'a')]);
    await backups.create(live.broker);
    const restore = (flag: string) =>
      new CommandLine(() => ({})).run(['backup', 'restore', path('backups'), '--data-dir', path('target'), flag]);

    expect((await restore('--dry-run')).stderr).toMatch(/warning: .* retention: old\. .*--keep-expired/);
    expect(await restore('--keep-expired')).toMatchObject({ code: 0 });
    const restored = await start(path('target'), 0, { 'log.retention.check.interval.ms': '10' });
    await restored.create('control', { 'retention.ms': '1' });
    await restored.send('control', 'a');
    const earliest = () => restored.admin.offsets.list([{ topic: 'control', partition: 0, at: 'earliest' }]);
    await until('retention has run', async () => (await earliest()).values()[0]!.offset === 1);
    expect(await restored.values('old')).toEqual(['a']);
  });

  it("does not warn of the bus's calls and telemetry, but of other topics with such names", async () => {
    const { path, backups, live } = await setUp();
    const ofBus = [
      'shop.inbox',
      'shop.replies',
      'shop.tl-kinds',
      'price',
      'price.control',
      'eu.trunkline.announcements',
    ];
    for (const topic of [...ofBus, 'clicks'])
      await live.create(topic, { 'retention.ms': '1', 'trunkline.flush': 'os' });
    for (const topic of ['mail.inbox', 'mail.replies']) await live.create(topic, { 'retention.ms': '1' });
    for (const topic of [...ofBus, 'clicks', 'mail.inbox', 'mail.replies']) await live.send(topic, 'a');
    await backups.create(live.broker);
    const args = ['backup', 'restore', path('backups'), '--data-dir', path('target'), '--dry-run'];

    const { stderr } = await new CommandLine(() => ({})).run(args);
    expect(stderr).toContain('retention: clicks, mail.inbox, mail.replies. ');
  });

  it('rejects a later format, and a used directory', async () => {
    const { path, backups, live } = await setUp();
    await backups.create(live.broker);
    await expect(backups.restore({ dataDir: path('live') })).rejects.toThrow('is not empty');
    writeFileSync(path('backups/backup-0000000002'), `trunkline-backup 2 ${'0'.repeat(64)}\n`);
    await expect(backups.restore({ dataDir: path('target') })).rejects.toThrow('has format version 2');
    await expect(backups.prune({ keep: 1 })).rejects.toThrow('has format version 2');
  });

  it('leaves a directory that no broker opens if it is interrupted, and can be repeated', async () => {
    const { path, backups, live } = await setUp();
    await live.create('orders');
    await live.send('orders', 'a');
    await backups.create(live.broker);
    const dataDir = path('target');
    const onProgress = ({ phase }: { phase: string }) => {
      if (phase === 'restoring') throw new Error('interrupted');
    };
    await expect(backups.restore({ dataDir, onProgress })).rejects.toThrow('interrupted');
    await expect(start(dataDir)).rejects.toThrow('unfinished restore');

    await backups.restore({ dataDir });
    expect(await (await start(dataDir)).values('orders')).toEqual(['a']);
  });
});

describe('a prune', () => {
  it('deletes only what the kept backups do not need, and never runs beside a backup', async () => {
    const { path, backups, restore, chunks, chunkWith, live } = await setUp();
    await Promise.all([live.create('kept'), live.create('dropped')]);
    await Promise.all([live.send('kept', 'first'), live.send('dropped', 'obsolete')]);
    await backups.create(live.broker);
    (await live.admin.topics.delete(['dropped'])).check();
    await live.send('kept', 'second');
    await backups.create(
      afterCut(live.broker, () => expect(backups.prune({ keep: 1 })).rejects.toThrow('a backup is running')),
    );
    writeFileSync(path('backups/notes.txt'), 'not ours');
    writeFileSync(path(`backups/lock-backup-${'A'.repeat(22)}`), '2020-01-01T00:00:00.000Z');

    const before = chunks();
    expect(await backups.prune({ keep: 1, dryRun: true })).toEqual({ keptIds: [2], deletedIds: [1], deletedChunks: 2 });
    expect(chunks()).toEqual(before);
    await backups.prune({ keep: 1 });
    expect(chunkWith('obsolete')).toBeUndefined();
    expect(readdirSync(path('backups')).filter((name) => !name.startsWith('chunk-'))).toEqual([
      'backup-0000000002',
      'notes.txt',
    ]);
    expect(await (await restore()).values('kept')).toEqual(['first', 'second']);
  });
});
