import { beforeEach, describe, expect, it } from '@jest/globals';
import { type Epoch, type Offset, silentLogger, utf8 } from '@trunkline/kernel';
import { batchesIn } from '@trunkline/kafka-records';
import { batchOf, LogFixture, SimDisk } from '@trunkline/test-support';
import { DamagedLog, type LogConfig, type PartitionLog } from '../index.js';

const DIR = '/data/orders-0';
/** Byte positions of fields in a batch. */
const BATCH = { leaderEpoch: 12, magic: 16, lastOffsetDelta: 23, maxTimestamp: 35, records: 61 };
/** 30 batches of two records; segments of ten batches begin at offsets 0, 20 and 40. */
const END = 60;
const batchAt = (at: number) =>
  batchOf([at, at + 1].map((each) => ({ value: utf8('x'.repeat(20)), timestampMs: 1000 + each })));
const SIZE = batchAt(0).sizeBytes;
const file = (base: number, suffix = 'log'): string => `${DIR}/${String(base).padStart(20, '0')}.${suffix}`;
const range = (from: number, until: number): number[] => Array.from({ length: until - from }, (_, at) => from + at);

let disk: SimDisk;
let errors: { message: string; fields: object | undefined }[];
let config: Partial<LogConfig>;

function open(clean = true): Promise<PartitionLog> {
  const logger = {
    ...silentLogger,
    error: (message: string, fields?: object) => void errors.push({ message, fields }),
  };
  return new LogFixture(disk).open(config, { clean, logger, tailBytesMax: 0 });
}

async function write(more: Partial<LogConfig> = {}): Promise<PartitionLog> {
  config = { segmentBytesMax: 10 * SIZE, indexIntervalBytes: 2 * SIZE, ...more };
  const log = await open(false);
  for (let at = 0; at < END; at += 2) log.appendAsLeader(batchAt(at), 0 as Epoch);
  await log.flush();
  return log;
}

async function writeAndClose(more: Partial<LogConfig> = {}): Promise<void> {
  await (await write(more)).close();
}

/** Reads as a consumer does: the offsets received, and the error that ended the reading. */
async function consume(log: PartitionLog, from = 0): Promise<{ offsets: number[]; error?: string }> {
  const offsets: number[] = [];
  try {
    for (let at = from as Offset; at < log.endOffset;) {
      const { chunks, nextOffset } = await log.read(at, log.endOffset, 1 << 20, true);
      if (nextOffset <= at) return { offsets, error: 'no progress' };
      for (const batch of batchesIn(Buffer.concat(chunks))) {
        offsets.push(...range(Math.max(from, batch.baseOffset), batch.nextOffset));
      }
      at = nextOffset;
    }
    return { offsets };
  } catch (reason) {
    return { offsets, error: (reason as Error).message };
  }
}

beforeEach(() => {
  disk = new SimDisk({ seed: 1 });
  errors = [];
});

describe.each([{ compacts: false }, { compacts: true }])(
  'damage in a sealed segment (compacts: $compacts)',
  (policy) => {
    const damageAt = (position: number) => expect.stringContaining(`${file(20)} is damaged at byte ${position} `);

    it.each([0, 2, 3])('stops a reader at batch %d, whichever bit of its header is flipped', async (batch) => {
      await writeAndClose(policy);
      const log = await open();
      for (let bit = 0; bit < 8 * (BATCH.records + 1); bit++) {
        const flip = () => disk.flip(file(20), batch * SIZE + (bit >> 3), bit & 7);
        flip();
        const expected = { bit, offsets: range(0, 20 + 2 * batch), error: damageAt(batch * SIZE) };
        expect({ bit, ...(await consume(log)) }).toEqual(expected);
        flip();
      }
      expect(await consume(log)).toEqual({ offsets: range(0, END) });
    });

    it('is logged once, with file, position and offset', async () => {
      await writeAndClose(policy);
      disk.flip(file(20), 3 * SIZE + 80, 0);
      const log = await open();
      await consume(log);
      await consume(log);
      expect(errors).toMatchObject([{ fields: { file: file(20), position: 3 * SIZE, offset: 26 } }]);
      expect(log.isDamaged).toBe(true);
      expect(await consume(log, 30)).toEqual({ offsets: range(30, END) });
    });

    it('does not make a reader that starts inside the batch skip its records', async () => {
      await writeAndClose(policy);
      disk.flip(file(20), 3 * SIZE + BATCH.lastOffsetDelta + 3, 0);
      expect(await consume(await open(), 27)).toEqual({ offsets: [], error: damageAt(3 * SIZE) });
    });

    it.each([4 * SIZE, 4 * SIZE + 70, 0])(
      'is detected if the file is truncated to %d bytes while the log is open',
      async (size) => {
        const log = await write(policy);
        await (await disk.open(file(20))).truncate(size);
        const batches = Math.floor(size / SIZE);
        expect(await consume(log)).toEqual({ offsets: range(0, 20 + 2 * batches), error: damageAt(batches * SIZE) });
      },
    );

    it('is found in data that this process wrote and has already read', async () => {
      const log = await write(policy);
      await consume(log);
      disk.flip(file(20), 3 * SIZE + 80, 0);
      expect(await consume(log)).toEqual({ offsets: range(0, 26), error: damageAt(3 * SIZE) });
    });

    it('fails a lookup by time instead of returning a later offset', async () => {
      await writeAndClose(policy);
      disk.flip(file(20), 3 * SIZE + BATCH.maxTimestamp + 6, 2);
      const log = await open();
      await expect(log.offsetForTime(1026, log.endOffset)).rejects.toThrow(`is damaged at byte ${3 * SIZE} `);
      expect(errors).toHaveLength(1);
    });

    it('fails the log when a truncation makes it the active segment', async () => {
      await writeAndClose(policy);
      disk.flip(file(20), 80, 0);
      const log = await open();
      await expect(log.truncateTo(36 as Offset)).rejects.toThrow(`${file(20)} is damaged at byte 0 `);
      expect(() => log.appendAsLeader(batchAt(36), 0 as Epoch)).toThrow('KAFKA_STORAGE_ERROR');
    });

    it('keeps the log from opening if producer state must be rebuilt from it', async () => {
      await writeAndClose(policy);
      disk.flip(file(20), 80, 0);
      await disk.remove(file(40, 'snapshot'));
      await expect(open(false)).rejects.toThrow(DamagedLog);
    });

    it('keeps the log from opening if the whole segment is missing', async () => {
      await writeAndClose(policy);
      await disk.remove(file(20));
      await expect(open()).rejects.toThrow('the next segment starts at offset 40');
    });
  },
);

describe('damage in the active segment', () => {
  it.each([
    { compacts: false, batch: 4 },
    { compacts: false, batch: 9 },
    { compacts: true, batch: 4 },
    { compacts: true, batch: 9 },
  ])('is not mistaken for a gap or a torn tail (compacts: $compacts, batch $batch)', async ({ compacts, batch }) => {
    await write({ compacts });
    disk.kill();
    disk.flip(file(40), batch * SIZE + 6, 0);
    await expect(open(false)).rejects.toThrow(`${file(40)} is damaged at byte ${batch * SIZE} `);
    expect(disk.peek(file(40))).toHaveLength(10 * SIZE);
  });

  it('is found in a leader epoch, which no checksum covers', async () => {
    await write();
    disk.kill();
    disk.flip(file(40), 4 * SIZE + BATCH.leaderEpoch + 1, 0);
    await expect(open(false)).rejects.toThrow(/is damaged at byte .*leader epoch/);
  });

  it('in the first batch leaves the earlier segments readable after a clean stop', async () => {
    await writeAndClose();
    disk.flip(file(40), BATCH.magic, 0);
    expect(await consume(await open())).toMatchObject({ offsets: range(0, 40), error: expect.stringMatching(/magic/) });
  });
});

describe('a damaged index', () => {
  it.each([3, 7])('does not hide records (byte %d of an entry)', async (byte) => {
    await writeAndClose();
    disk.flip(file(20, 'index'), byte, 2);
    const log = await open();
    for (const from of range(20, 30)) expect(await consume(log, from)).toEqual({ offsets: range(from, END) });
    expect(errors).toMatchObject([{ fields: { file: file(20, 'index') } }]);
  });

  it('does not make retention delete a segment early', async () => {
    await writeAndClose({ retentionMs: 100 });
    const times = await disk.open(file(0, 'timeindex'));
    await times.truncate(12);
    expect(await (await open()).applyRetention(1000 + 100 + 15)).toBe(0);
  });
});

describe('an I/O error during a read', () => {
  it('is a logged storage error, and the next read succeeds', async () => {
    await writeAndClose();
    const log = await open();
    disk.fail('open', /20\.log$/, 'EMFILE');
    expect(await consume(log)).toEqual({ offsets: range(0, 20), error: expect.stringMatching(/^KAFKA_STORAGE_ERROR/) });
    expect(errors).toMatchObject([{ fields: { file: file(20) } }]);
    expect(await consume(log)).toEqual({ offsets: range(0, END) });
  });
});

describe('a gap in the batches of a leader', () => {
  const leaderBatch = (at: number) => {
    const batch = batchAt(at);
    batch.assign(at as Offset, 0 as Epoch);
    return batch;
  };

  it.each([false, true])('is not copied (compacts: %s)', async (compacts) => {
    const log = await write({ compacts });
    expect(() => log.appendAsFollower([leaderBatch(END + 2)])).toThrow(/CORRUPT_MESSAGE: .* ends at offset 60/);
    expect(log.endOffset).toBe(END);
  });
});

it('reports the offsets of a first segment that has vanished, but not those that were deleted', async () => {
  const warnings: string[] = [];
  const logger = { ...silentLogger, warn: (message: string) => void warnings.push(message) };
  const reopen = async () => (await new LogFixture(disk).open(config, { clean: true, logger })).close();
  disk = new SimDisk({ seed: 1 });
  const log = await write();
  await log.advanceStartOffset(24 as Offset);
  await log.close();
  await reopen();
  expect(warnings).toEqual([]);
  await disk.remove(file(20));
  await reopen();
  expect(warnings).toEqual([expect.stringContaining('offsets 24 to 39 of orders-0 are missing')]);
});
