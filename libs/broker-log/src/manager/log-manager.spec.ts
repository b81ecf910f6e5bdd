import { appendFileSync, existsSync, mkdtempSync, readdirSync, rmSync, truncateSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { afterEach, beforeEach, describe, expect, it } from '@jest/globals';
import { type DiskFile, type Epoch, type Offset, silentLogger, utf8, type Uuid } from '@trunkline/kernel';
import { compression, crc32c, nodeClock, NodeDisk, NodeLife } from '@trunkline/platform';
import { buildBatch, RecordBatch } from '@trunkline/kafka-records';
import { ManualClock } from '@trunkline/test-support';
import { DEFAULT_LOG_CONFIG, LogManager, type LogIdentity, type LogManagerOptions } from '../index.js';

let dir: string;
/** Closes the files that a test leaves open, which Windows could not remove. */
let life: NodeLife;
beforeEach(() => {
  life = new NodeLife();
  dir = mkdtempSync(join(tmpdir(), 'logs-'));
});
afterEach(async () => {
  await life.end();
  rmSync(dir, { recursive: true, force: true });
});

const orders: LogIdentity = { topic: 'orders', topicId: 'abcdefghijklmnopqrstuv' as Uuid, partition: 0 };
const mails: LogIdentity = { topic: 'mails', topicId: 'mmmmmmmmmmmmmmmmmmmmmm' as Uuid, partition: 3 };

function open(more: Partial<LogManagerOptions> = {}): Promise<LogManager> {
  const disk = life.disk(new NodeDisk());
  return LogManager.open({ disk, clock: nodeClock, crc32c, compression, logger: silentLogger, dir, ...more });
}

function batch(value: string, timestampMs = 1000): RecordBatch {
  return RecordBatch.parse(buildBatch([{ value: utf8(value), timestampMs }], { crc32c }));
}

describe('the log manager', () => {
  it('reopens logs, and distinguishes a clean shutdown from an unclean one', async () => {
    const first = await open();
    expect(first.lastStop).toBeUndefined();
    const log = await first.openLog(orders, DEFAULT_LOG_CONFIG);
    expect(await first.openLog(orders, DEFAULT_LOG_CONFIG)).toBe(log);
    log.appendAsLeader(batch('a'), 0 as Epoch);
    await first.close(7);
    const second = await open();
    expect(second.lastStop).toEqual({ brokerEpoch: 7 });
    expect((await second.openLog(orders, DEFAULT_LOG_CONFIG)).endOffset).toBe(1);
    // Not closing the manager simulates a killed process.
    const third = await open();
    expect(third.lastStop).toBeUndefined();
    expect((await third.openLog(orders, DEFAULT_LOG_CONFIG)).endOffset).toBe(1);
    await third.close();
  });

  it('deletes a log, and completes a deletion that a crash interrupted', async () => {
    const manager = await open();
    await manager.openLog(orders, DEFAULT_LOG_CONFIG);
    await manager.openLog(mails, DEFAULT_LOG_CONFIG);
    const disk = new NodeDisk();
    await manager.deleteLog(orders);
    await manager.deleteLog(orders);
    expect(readdirSync(dir).filter((name) => !name.endsWith('-delete'))).toEqual(['mails-3']);
    await disk.makeDir(`${dir}/x-0.ididididididididididid-delete`);
    await manager.close();
    await (await open()).close();
    expect(readdirSync(dir)).toEqual(['.kafka_cleanshutdown', 'mails-3']);
  });

  it('never uses data of a deleted topic of the same name', async () => {
    const manager = await open();
    const old = await manager.openLog(orders, DEFAULT_LOG_CONFIG);
    old.appendAsLeader(batch('old'), 0 as Epoch);
    await manager.close();
    const clock = new ManualClock();
    const again = await open({ clock });
    const fresh = await again.openLog({ ...orders, topicId: mails.topicId }, DEFAULT_LOG_CONFIG);
    expect(fresh.endOffset).toBe(0);
    await again.close();
    expect(readdirSync(dir)).toContain(`orders-0.abcdefghijklmnopqrstuv.${clock.nowMs()}-stray`);
  });

  it('keeps a topic that is recreated while the old topic of that name is being deleted', async () => {
    const manager = await open();
    await manager.openLog(orders, DEFAULT_LOG_CONFIG);
    const fresh = { ...orders, topicId: mails.topicId };
    const deleted = manager.deleteLog(orders);
    const [log] = await Promise.all([manager.openLog(fresh, DEFAULT_LOG_CONFIG), deleted]);
    expect(log.identity).toEqual(fresh);
    log.appendAsLeader(batch('new'), 3 as Epoch);
    await manager.deleteLog(orders); // This refers to the old topic id, so the new log is kept.
    await manager.close();
    expect(log.failed).toBeUndefined();
    const again = await open();
    expect((await again.openLog(fresh, DEFAULT_LOG_CONFIG)).endOffset).toBe(1);
    await again.close();
  });

  it('sets aside logs that are missing from the metadata', async () => {
    const manager = await open();
    await manager.openLog(orders, DEFAULT_LOG_CONFIG);
    await manager.openLog(mails, DEFAULT_LOG_CONFIG);
    await manager.close();
    const clock = new ManualClock();
    const again = await open({ clock });
    expect(await again.setAsideStrays((topicId) => topicId === mails.topicId)).toEqual([
      `${dir}/orders-0.abcdefghijklmnopqrstuv.${clock.nowMs()}-stray`,
    ]);
    expect(existsSync(`${dir}/mails-3`)).toBe(true);
    await again.close();
  });

  it('does not set aside a log that opens during the stray scan', async () => {
    await (await open()).openLog(orders, DEFAULT_LOG_CONFIG);
    const again = await open();
    const [log, strays] = await Promise.all([
      again.openLog(orders, DEFAULT_LOG_CONFIG),
      again.setAsideStrays(() => false),
    ]);
    log.appendAsLeader(batch('a'), 0 as Epoch);
    await again.checkpoint();
    expect([strays, again.hasFailed, existsSync(`${dir}/orders-0`)]).toEqual([[], false, true]);
    await again.close();
  });

  const unusable: [what: string, text: string, why: string][] = [
    [
      'from a newer version',
      `version: 1\ntopic_id: ${orders.topicId}\n`,
      'partition.metadata has version 1, but this broker supports version 0; it was written by a newer version',
    ],
    ['that is empty', '', 'partition.metadata is malformed: the line "version: ..." is missing or invalid'],
    [
      'that is damaged',
      'version: 0\ntopic_id: abc',
      'partition.metadata is malformed: the line "topic_id: ..." is missing or invalid',
    ],
  ];
  it.each(unusable)('rejects a log with an identity %s, and leaves it unchanged', async (_what, text, why) => {
    const manager = await open();
    (await manager.openLog(orders, DEFAULT_LOG_CONFIG)).appendAsLeader(batch('a'), 0 as Epoch);
    await manager.openLog(mails, DEFAULT_LOG_CONFIG);
    await manager.close();
    writeFileSync(`${dir}/orders-0/partition.metadata`, text);
    writeFileSync(`${dir}/orders-0/x.tmp`, '');
    const before = readdirSync(`${dir}/orders-0`);
    const lines: string[] = [];
    const logger = {
      ...silentLogger,
      warn: (message: string, fields?: object) => lines.push(message + JSON.stringify(fields)),
    };
    const clock = new ManualClock();
    const again = await open({ logger, clock });
    await expect(again.openLog(orders, DEFAULT_LOG_CONFIG)).rejects.toThrow(why);
    await again.openLog({ ...mails, partition: 4 }, DEFAULT_LOG_CONFIG);
    expect(await again.setAsideStrays(() => false)).toEqual([`${dir}/mails-3.${mails.topicId}.${clock.nowMs()}-stray`]);
    expect(lines).toHaveLength(1);
    expect(lines[0]).toContain('cannot identify the partition in a log directory');
    expect(JSON.stringify(lines[0])).toContain('orders-0/partition.metadata');
    expect(readdirSync(`${dir}/orders-0`)).toEqual(before);
    await again.close();
  });

  it('continues when the directory of a log cannot be read', async () => {
    const manager = await open();
    await manager.openLog(orders, DEFAULT_LOG_CONFIG);
    await manager.openLog(mails, DEFAULT_LOG_CONFIG);
    await manager.close();
    const refused = Object.assign(new Error('EACCES: permission denied'), { code: 'EACCES' });
    class LockedDisk extends NodeDisk {
      override readStart(path: string, length: number): Promise<Uint8Array> {
        return path.includes('/mails-3/') ? Promise.reject(refused) : super.readStart(path, length);
      }
      override list(path: string): Promise<readonly string[]> {
        return path.endsWith('/mails-3') ? Promise.reject(refused) : super.list(path);
      }
    }
    const lines: string[] = [];
    const logger = {
      ...silentLogger,
      warn: (message: string, fields?: object) => lines.push(message + JSON.stringify(fields)),
    };
    writeFileSync(`${dir}/a-file-7`, '');
    const clock = new ManualClock();
    const again = await open({ logger, clock, disk: new LockedDisk() });
    expect(await again.setAsideStrays(() => false)).toEqual([
      `${dir}/orders-0.${orders.topicId}.${clock.nowMs()}-stray`,
    ]);
    expect(lines).toEqual([expect.stringContaining('mails-3 cannot be read: EACCES: permission denied')]);
    await expect(again.openLog(mails, DEFAULT_LOG_CONFIG)).rejects.toThrow('KAFKA_STORAGE_ERROR');
    await again.close();
  });

  it('ignores a clean-shutdown marker with an unknown format', async () => {
    await (await open()).close(7);
    writeFileSync(`${dir}/.kafka_cleanshutdown`, '{"version":1,"brokerEpoch":7}');
    const again = await open();
    expect(again.lastStop).toBeUndefined();
    await again.close();
  });

  it('rejects a damaged log and keeps serving the others', async () => {
    const manager = await open();
    for (const identity of [orders, mails]) {
      const log = await manager.openLog(identity, DEFAULT_LOG_CONFIG);
      for (const value of ['a', 'b', 'c']) log.appendAsLeader(batch(value), 0 as Epoch);
    }
    await manager.close();
    truncateSync(`${dir}/orders-0/00000000000000000000.log`, 100);
    const again = await open();
    await expect(again.openLog(orders, DEFAULT_LOG_CONFIG)).rejects.toThrow(
      /KAFKA_STORAGE_ERROR: .*orders-0\/00000000000000000000.log is damaged at byte \d+ \(offset 1\)/,
    );
    expect((await again.openLog(mails, DEFAULT_LOG_CONFIG)).endOffset).toBe(3);
    await again.close();
    // Truncating the file by hand loses records, so this broker must not claim a clean shutdown.
    const after = await open();
    expect(after.lastStop).toBeUndefined();
    await after.deleteLog(orders);
    await after.close();
    expect((await open()).lastStop).toBeDefined();
  });

  it('leaves no clean marker when a log has failed', async () => {
    class BrokenDisk extends NodeDisk {
      override async open(path: string): Promise<DiskFile> {
        const file = await super.open(path);
        if (path.includes('orders-0/') && path.endsWith('.log')) {
          file.write = async () => {
            throw Object.assign(new Error('no space left'), { code: 'ENOSPC' });
          };
        }
        return file;
      }
    }
    const manager = await open({ disk: new BrokenDisk() });
    const log = await manager.openLog(orders, DEFAULT_LOG_CONFIG);
    const failures: string[] = [];
    log.onFailed = (reason) => failures.push(reason.message);
    const other = await manager.openLog(mails, DEFAULT_LOG_CONFIG);
    log.appendAsLeader(batch('a'), 0 as Epoch);
    await expect(log.flush()).rejects.toThrow('KAFKA_STORAGE_ERROR: no space left');
    expect(failures).toEqual(['no space left']);
    expect(() => log.appendAsLeader(batch('b'), 0 as Epoch)).toThrow('KAFKA_STORAGE_ERROR');
    expect(() => log.read(0 as Offset, 1 as Offset, 100, true)).toThrow('KAFKA_STORAGE_ERROR');
    other.appendAsLeader(batch('a'), 0 as Epoch);
    expect(await other.flush()).toBe(1);
    await manager.close();
    expect(readdirSync(dir)).not.toContain('.kafka_cleanshutdown');
    const again = await open();
    expect((await again.openLog(mails, DEFAULT_LOG_CONFIG)).endOffset).toBe(1);
    await again.close();
  });

  it('runs retention and disk space checks periodically', async () => {
    const clock = new ManualClock();
    let freeBytes = 1e9;
    class CrowdedDisk extends NodeDisk {
      override async space(): Promise<{ freeBytes: number; totalBytes: number }> {
        return { freeBytes, totalBytes: 1e9 };
      }
    }
    const manager = await open({ clock, disk: new CrowdedDisk(), config: { reserveBytes: 1e6 } });
    const config = { ...DEFAULT_LOG_CONFIG, retentionMs: 60_000, flush: 'os' as const };
    const log = await manager.openLog(orders, config);
    const offsets = await manager.openLog({ ...mails, topic: '__consumer_offsets' }, config);
    log.appendAsLeader(batch('old', clock.nowMs() - 61_000), 0 as Epoch);
    await log.flush();
    freeBytes = 10;
    clock.advance(5_000);
    while (!manager.isFull) {
      clock.advance(1_000);
      await new Promise((resolve) => setImmediate(resolve));
    }
    expect(() => log.appendAsLeader(batch('x'), 0 as Epoch)).toThrow('the disk is almost full');
    offsets.appendAsLeader(batch('x'), 0 as Epoch);
    clock.advance(300_000);
    while (log.startOffset === 0) {
      clock.advance(1_000);
      await new Promise((resolve) => setImmediate(resolve));
    }
    expect([log.startOffset, log.endOffset, log.sizeBytes]).toEqual([1, 1, 0]);
    freeBytes = 1e9;
    clock.advance(5_000);
    while (manager.isFull) {
      clock.advance(1_000);
      await new Promise((resolve) => setImmediate(resolve));
    }
    log.appendAsLeader(batch('y'), 0 as Epoch);
    await manager.close();
    expect(clock.pending).toBe(0);
  });

  it('ignores files that it did not write', async () => {
    appendFileSync(`${dir}/meta.properties`, 'version=1\n');
    const manager = await open();
    expect(await manager.setAsideStrays(() => false)).toEqual([]);
    await manager.close();
  });
});
