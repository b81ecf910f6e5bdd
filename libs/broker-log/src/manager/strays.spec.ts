import { beforeEach, describe, expect, it } from '@jest/globals';
import { type Logger, offset, silentLogger, type Uuid } from '@trunkline/kernel';
import { compression, crc32c } from '@trunkline/platform';
import { appendTo, ManualClock, SimDisk } from '@trunkline/test-support';
import { DEFAULT_LOG_CONFIG, DEFAULT_LOG_MANAGER_CONFIG, LogManager, type LogIdentity } from '../index.js';

const DAY = 24 * 3_600_000;
const ROUND = 300_000;
const orders: LogIdentity = { topic: 'orders', topicId: 'abcdefghijklmnopqrstuv' as Uuid, partition: 0 };
const mails: LogIdentity = { ...orders, topic: 'mails', topicId: 'mmmmmmmmmmmmmmmmmmmmmm' as Uuid };

let disk: SimDisk;
let clock: ManualClock;
beforeEach(async () => {
  disk = new SimDisk({ seed: 1 });
  clock = new ManualClock();
  await disk.makeDir('/data');
});

function open(strayRetentionMs?: number, logger: Logger = silentLogger): Promise<LogManager> {
  const config = strayRetentionMs === undefined ? {} : { strayRetentionMs };
  return LogManager.open({ disk, clock, crc32c, compression, logger, dir: '/data', config });
}

/** Lists the entries of the data directory that belong to a topic. */
const of = (topic: string): readonly string[] => disk.names('/data').filter((name) => name.startsWith(topic));

/** Advances the clock and lets the periodic tasks run. */
async function advance(ms: number): Promise<void> {
  clock.advance(ms);
  for (let tick = 0; tick < 20; tick++) await new Promise((resolve) => setImmediate(resolve));
}

/** Creates both topics on disk, then sets `orders` aside as missing from the metadata. */
async function leaveStray(): Promise<void> {
  const manager = await open();
  for (const identity of [orders, mails]) appendTo(await manager.openLog(identity, DEFAULT_LOG_CONFIG), ['a']);
  await manager.close();
  const again = await open();
  await again.setAsideStrays((topicId) => topicId === mails.topicId);
  await again.close();
}

describe('a stray log', () => {
  it('is kept for a week and then removed, regardless of restarts', async () => {
    await leaveStray();
    const [name] = of('orders');
    clock.advance(4 * DAY);
    const before = await open();
    await advance(ROUND);
    await before.close();
    clock.advance(3 * DAY - 2 * ROUND);
    const manager = await open();
    await advance(ROUND - 1);
    expect(of('orders')).toEqual([name]);
    await advance(ROUND);
    await advance(ROUND);
    expect(of('orders')).toEqual([]);
    expect((await manager.openLog(mails, DEFAULT_LOG_CONFIG)).endOffset).toBe(1);
    await manager.close();
  });

  it('is kept for the configured time, which can be forever', async () => {
    await leaveStray();
    const unlimited = await open(-1);
    await advance(400 * DAY);
    await unlimited.close();
    expect(of('orders')).toHaveLength(1);
    const immediate = await open(0);
    await advance(ROUND);
    await immediate.close();
    expect(of('orders')).toEqual([]);
  });

  it('is timed from now if its name has no timestamp or a future one', async () => {
    const reported = `orders-0.${orders.topicId}.${clock.nowMs() + 300 * DAY}-stray`;
    for (const name of [reported, `orders-1.${orders.topicId}-stray`]) await disk.makeDir(`/data/${name}`);
    const manager = await open();
    await advance(ROUND);
    const sinceMs = clock.nowMs();
    expect(of('orders')).toEqual([0, 1].map((at) => `orders-${at}.${orders.topicId}.${sinceMs}-stray`));
    await advance(6 * DAY);
    expect(of('orders')).toHaveLength(2);
    await advance(DAY);
    await advance(ROUND);
    expect(of('orders')).toEqual([]);
    await manager.close();
  });

  it('is not confused with other directories, and one failed removal does not block others', async () => {
    await leaveStray();
    for (const name of ['notes-stray', 'orders-0-stray', `astray-0.${orders.topicId}.1-stray`])
      await disk.makeDir(`/data/${name}`);
    const lines: string[] = [];
    const manager = await open(DAY, { ...silentLogger, warn: (message) => void lines.push(message) });
    disk.fail('remove', /astray/, 'EACCES');
    await advance(DAY + ROUND);
    expect([of('notes'), of('orders'), of('astray')]).toEqual([
      ['notes-stray'],
      ['orders-0-stray'],
      [expect.any(String)],
    ]);
    expect(lines).toEqual(['cannot remove a stray log directory']);
    await advance(ROUND);
    expect(of('astray')).toEqual([]);
    await manager.close();
  });

  it('can be set aside again after the partition was reassigned to the broker', async () => {
    await leaveStray();
    clock.advance(DAY);
    await leaveStray();
    expect(of('orders')).toHaveLength(2);
  });
});

describe('a kept tail', () => {
  const MIB = 1024 * 1024;
  async function withRecords(count: number, valueBytes: number) {
    const manager = await open();
    const log = await manager.openLog(orders, DEFAULT_LOG_CONFIG);
    for (let at = 0; at < count; at++) {
      appendTo(log, ['x'.repeat(valueBytes)]);
      await log.flush();
    }
    return { manager, log };
  }

  it('is told from other strays, and expires like them', async () => {
    await leaveStray();
    const { manager, log } = await withRecords(3, 10);
    const { dir, endOffset } = await manager.keptTails.keep(orders, log, offset(1));
    expect({ endOffset, files: disk.names(dir) }).toEqual({
      endOffset: 3,
      files: ['00000000000000000001.log', 'partition.metadata'],
    });
    expect(await manager.keptTails.list()).toMatchObject([{ dir, identity: orders }]);
    await advance(7 * DAY + ROUND);
    expect(await manager.keptTails.list()).toEqual([]);
    await manager.close();
  });

  it('takes at most half of the spare space, and nothing of the reserve', async () => {
    const { manager, log } = await withRecords(6, 0.75 * MIB);
    const leaveSpare = async (bytes: number): Promise<void> => {
      disk.capacityBytes = 2 ** 40;
      disk.capacityBytes -= (await disk.space()).freeBytes - DEFAULT_LOG_MANAGER_CONFIG.reserveBytes - bytes;
      await manager.probeWrites();
    };
    await leaveSpare(4 * MIB);
    expect(await manager.keptTails.keep(orders, log, offset(0))).toMatchObject({ endOffset: 2 });
    await leaveSpare(0);
    await expect(manager.keptTails.keep(orders, log, offset(0))).rejects.toThrow('no space');
    expect(await manager.keptTails.list()).toHaveLength(1);
    await manager.close();
  });
});
