import { describe, expect, it } from '@jest/globals';
import { type Epoch, type Offset, silentLogger } from '@trunkline/kernel';
import { crc32c } from '@trunkline/platform';
import { appendTo, batchOf, LogFixture, recordsOf, SimDisk } from '@trunkline/test-support';
import { checkLog, type LogConfig, type PartitionLog } from '../index.js';
import { DiskSpaceTracker } from '../manager/disk-space-tracker.js';

const DIR = '/data/orders-0';
const FIRST = `${DIR}/00000000000000000000.log`;
const VALUE = 'x'.repeat(700);
const BATCH_BYTES = batchOf([VALUE]).sizeBytes;

async function setUp(config: Partial<LogConfig> = {}, seed = 1) {
  const disk = new SimDisk({ seed, jitter: 3 });
  await disk.makeDir('/data');
  await disk.syncDir('/');
  const warnings: string[] = [];
  const logger = { ...silentLogger, warn: (message: string) => void warnings.push(message) };
  const room = new DiskSpaceTracker({ disk, dir: '/data', logger, reserveBytes: 0, onRefreshDue() {} });
  const open = () => new LogFixture(disk.process()).open(config, { logger, room });
  const log = await open();
  const fileBytes = () => disk.peek(FIRST).byteLength;
  const reopen = () => (disk.crash(), open());
  return { disk, log, room, warnings, reopen, fileBytes, zeros: () => fileBytes() - log.sizeBytes };
}

/** Appends batches one at a time, as a sender does that awaits each. */
async function send(log: PartitionLog, count = 1, value = VALUE): Promise<void> {
  for (let sent = 0; sent < count; sent++) {
    appendTo(log, [value]);
    await log.flush();
  }
}

async function replicate(log: PartitionLog): Promise<void> {
  const batch = batchOf([VALUE]);
  batch.assign(log.endOffset, 0 as Epoch);
  log.appendAsFollower([batch]);
  await log.flush();
}

async function overwrite(disk: SimDisk, position: number, bytes: Uint8Array): Promise<void> {
  const file = await disk.open(FIRST);
  await file.write(position, [bytes]);
  await file.sync();
}

describe('padding', () => {
  it.each([
    ['leader', send],
    ['follower', replicate],
  ])('keeps most writes of a %s from growing the file, and never exceeds the data or 64 KiB', async (_, append) => {
    const { log, fileBytes, zeros } = await setUp();
    const sizes = new Set<number>();
    for (let count = 0; count < 300; count++) {
      await append(log);
      sizes.add(fileBytes());
      expect(zeros()).toBeLessThanOrEqual(Math.min(log.sizeBytes - BATCH_BYTES, 65_536));
    }
    expect(sizes.size).toBeLessThan(15);
  });

  it.each([
    ['large writes', 'group-commit', 'x'.repeat(20_000)],
    ['writes that wait for no sync', 'os', VALUE],
  ] as const)('does not follow %s', async (_, flush, value) => {
    const { log, zeros } = await setUp({ flush });
    await send(log, 10, value);
    expect(zeros()).toBe(0);
  });

  it('is removed from a log that has become quiet, and does not return with a single write', async () => {
    const { log, zeros } = await setUp();
    await send(log, 10);
    await log.checkpoint();
    expect(zeros()).toBeGreaterThan(0);
    await log.checkpoint();
    await send(log);
    expect(zeros()).toBe(0);
  });

  it('is removed by a clean close', async () => {
    const { disk, log, fileBytes } = await setUp();
    await send(log, 10);
    await log.close();
    disk.crash();
    expect(fileBytes()).toBe(10 * BATCH_BYTES);
  });

  it('resumes after a truncation into a rolled segment', async () => {
    const { log, zeros } = await setUp({ segmentBytesMax: 10 * BATCH_BYTES });
    await send(log, 12);
    await log.truncateTo(2 as Offset);
    await send(log, 4);
    expect(zeros()).toBeGreaterThan(0);
  });

  it('gives its space back when the disk is nearly full', async () => {
    const { disk, log, room, zeros } = await setUp();
    await send(log, 10);
    disk.capacityBytes = 1_000_000;
    await room.refresh();
    await log.checkpoint();
    expect(zeros()).toBe(0);
    await send(log, 10);
    expect(zeros()).toBe(0);
  });

  it('fails no write that fits on a disk that fills without notice', async () => {
    const { disk, log, reopen } = await setUp();
    disk.capacityBytes = 1_000_000;
    const { freeBytes } = await disk.space();
    disk.capacityBytes -= freeBytes - 20 * BATCH_BYTES;
    await send(log, 20);
    await expect(send(log)).rejects.toThrow('no space left');
    disk.capacityBytes = Infinity;
    expect(await recordsOf(await reopen())).toHaveLength(20);
  });

  it('fails the log, and starts no other segment, if it cannot be trimmed', async () => {
    const { disk, log, reopen } = await setUp({ segmentBytesMax: 10 * BATCH_BYTES });
    await send(log, 10);
    disk.fail('truncate', /000\.log$/, 'EIO');
    await expect(send(log)).rejects.toMatchObject({ code: 'KAFKA_STORAGE_ERROR' });
    await log.releaseFiles();
    expect(disk.names(DIR).filter((name) => name.endsWith('.log'))).toHaveLength(1);
    expect(await recordsOf(await reopen())).toHaveLength(10);
  });
});

describe('a padded log after a power failure', () => {
  it('passes the check and opens without a warning', async () => {
    const { disk, log, warnings, reopen, zeros } = await setUp();
    await send(log, 10);
    expect(zeros()).toBeGreaterThan(0);
    expect(await checkLog(disk, DIR, crc32c)).toMatchObject({ endOffset: 10, findings: [] });
    expect(await recordsOf(await reopen())).toHaveLength(10);
    expect({ warnings, zeros: zeros() }).toEqual({ warnings: [], zeros: 0 });
  });

  it.each([
    ['the start of a batch', 0, batchOf([VALUE]).bytes.subarray(0, 100)],
    ['the end of a batch', 600, batchOf([VALUE]).bytes.subarray(600)],
    ['more zeros than padding leaves', 0, new Uint8Array(100_000)],
  ])('truncates %s with a warning', async (_, skipped, bytes) => {
    const { disk, log, warnings, reopen } = await setUp();
    await send(log, 10);
    await overwrite(disk, log.sizeBytes + skipped, bytes);
    expect(await recordsOf(await reopen())).toHaveLength(10);
    expect(warnings).toEqual(['truncated a torn tail']);
  });

  it('reports a flipped bit in an acknowledged batch', async () => {
    const { disk, log, reopen } = await setUp();
    await send(log, 10);
    disk.flip(FIRST, 8 * BATCH_BYTES + 100, 1);
    await expect(reopen()).rejects.toThrow(`is damaged at byte ${8 * BATCH_BYTES} (offset 8)`);
  });

  it('reports zeros in place of a batch below the recovery point', async () => {
    const { disk, log, reopen } = await setUp();
    await send(log, 10);
    await log.checkpoint();
    await overwrite(disk, 9 * BATCH_BYTES, new Uint8Array(BATCH_BYTES));
    expect((await checkLog(disk, DIR, crc32c)).findings).toMatchObject([{ severity: 'error' }]);
    await expect(reopen()).rejects.toThrow(`is damaged at byte ${9 * BATCH_BYTES} (offset 9)`);
  });

  // With the recovery point at its end, a segment counts as sealed as soon as the next file exists.
  it.each([false, true])('has every acknowledged record, at any step of a roll (checkpointed: %s)', async (isSaved) => {
    for (let seed = 1; seed <= 2; seed++) {
      for (let steps = 0, isCut = true; isCut; steps++) {
        const { disk, log, reopen } = await setUp({ segmentBytesMax: 5 * BATCH_BYTES }, seed * 1000 + steps);
        await send(log, 5);
        if (isSaved) await log.checkpoint();
        disk.powerFailsAt = disk.acts + steps;
        await send(log, 3).catch(() => {});
        isCut = log.failed !== undefined;
        expect((await recordsOf(await reopen())).length).toBeGreaterThanOrEqual(log.durableEnd);
      }
    }
  });
});
