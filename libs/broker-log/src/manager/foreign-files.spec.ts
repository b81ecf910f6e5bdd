import { cpSync, mkdirSync, mkdtempSync, readdirSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { afterEach, beforeEach, describe, expect, it } from '@jest/globals';
import { type Disk, silentLogger, type Uuid } from '@trunkline/kernel';
import { compression, crc32c, NodeDisk } from '@trunkline/platform';
import { appendTo, CaseInsensitiveDisk, ManualClock, recordsOf, until } from '@trunkline/test-support';
import { DEFAULT_LOG_CONFIG, type LogIdentity, LogManager } from '../index.js';

const orders: LogIdentity = { topic: 'orders', topicId: 'abcdefghijklmnopqrstuv' as Uuid, partition: 0 };
const OTHER_ID = 'mmmmmmmmmmmmmmmmmmmmmm' as Uuid;

let dir: string;
let clock: ManualClock;
let manager: LogManager;

async function restart(disk: Disk = new NodeDisk()): Promise<void> {
  await manager?.close();
  const config = { strayRetentionMs: 0, retentionCheckMs: 1 };
  manager = await LogManager.open({ disk, clock, crc32c, compression, logger: silentLogger, dir, config });
}

const names = (sub = ''): string[] => readdirSync(join(dir, sub)).filter((name) => !name.startsWith('.'));
const copyOrders = (name: string): void => cpSync(join(dir, 'orders-0'), join(dir, name), { recursive: true });

beforeEach(async () => {
  dir = mkdtempSync(join(tmpdir(), 'foreign-'));
  clock = new ManualClock();
  await restart();
  appendTo(await manager.openLog(orders, DEFAULT_LOG_CONFIG), ['a']);
  await restart();
});
afterEach(async () => {
  await manager.close();
  rmSync(dir, { recursive: true, force: true });
});

describe('a copy of a partition directory', () => {
  it.each([
    'backup-do-not-delete',
    'orders-0.bak-20261225',
    'backup-0',
    `copy-of-orders-0.${orders.topicId}-delete`,
    `copy-of-orders-0.${orders.topicId}.1-stray`,
  ])('named %s is kept when the original is removed', async (name) => {
    copyOrders(name);
    const files = names(name);
    await restart();
    expect(await manager.setAsideStrays(() => false)).toHaveLength(1);
    clock.advance(1);
    await until('the original is removed', () => !names().some((each) => each.startsWith(`orders-0.abc`)));
    await manager.close();
    expect([names(), names(name)]).toEqual([[name], files]);
  });

  it.each([
    { ...orders, topic: 'backup', topicId: OTHER_ID },
    { ...orders, partition: 1 },
  ])('is neither used nor removed for the new partition $topic-$partition', async (identity) => {
    const name = `${identity.topic}-${identity.partition}`;
    copyOrders(name);
    await expect(manager.openLog(identity, DEFAULT_LOG_CONFIG)).rejects.toThrow(
      `${name} cannot be used: it holds partition orders-0`,
    );
    await manager.deleteLog(identity);
    await manager.close();
    expect(names()).toEqual([name, 'orders-0'].toSorted());
  });
});

describe('files that the log did not write', () => {
  it('survive the creation and deletion of a topic with the name of their directory', async () => {
    mkdirSync(join(dir, 'notes-0'));
    writeFileSync(join(dir, 'notes-0', 'draft.tmp'), 'text');
    writeFileSync(join(dir, 'notes-1'), 'text');
    for (const partition of [0, 1]) {
      const notes = { topic: 'notes', topicId: OTHER_ID, partition };
      await expect(manager.openLog(notes, DEFAULT_LOG_CONFIG)).rejects.toThrow(`notes-${partition}`);
      await manager.deleteLog(notes);
    }
    await manager.close();
    expect([names(), names('notes-0')]).toEqual([['notes-0', 'notes-1', 'orders-0'], ['draft.tmp']]);
  });

  it('stay in a partition directory, even if they end in .tmp', async () => {
    writeFileSync(join(dir, 'orders-0', 'export.tmp'), 'text');
    await manager.openLog(orders, DEFAULT_LOG_CONFIG);
    expect(names('orders-0')).toContain('export.tmp');
  });
});

describe('on a case-insensitive file system', () => {
  it('a topic does not take over the directory of one that differs only in case', async () => {
    await restart(new CaseInsensitiveDisk(dir));
    const log = await manager.openLog(orders, DEFAULT_LOG_CONFIG);
    const twin = { ...orders, topic: 'Orders', topicId: OTHER_ID };
    await expect(manager.openLog(twin, DEFAULT_LOG_CONFIG)).rejects.toThrow('the file system ignores case');
    await manager.deleteLog(twin);
    appendTo(log, ['b']);
    await restart(new CaseInsensitiveDisk(dir));
    expect(await recordsOf(await manager.openLog(orders, DEFAULT_LOG_CONFIG))).toHaveLength(2);
  });

  it('only the first of two such topics opens when both are created concurrently', async () => {
    await restart(new CaseInsensitiveDisk(dir));
    const results = await Promise.allSettled([
      manager.openLog({ ...orders, topic: 'mails' }, DEFAULT_LOG_CONFIG),
      manager.openLog({ ...orders, topic: 'Mails', topicId: OTHER_ID }, DEFAULT_LOG_CONFIG),
    ]);
    expect(results).toMatchObject([
      { status: 'fulfilled' },
      { reason: { message: expect.stringContaining('it holds partition mails-0') } },
    ]);
  });
});
