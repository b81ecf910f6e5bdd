import { existsSync, mkdtempSync, readdirSync, readFileSync, rmSync, truncateSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { afterEach, beforeEach, describe, expect, it } from '@jest/globals';
import { type DiskFile, type Epoch, type Logger, type Offset, silentLogger, utf8, type Uuid } from '@trunkline/kernel';
import { compression, crc32c, nodeClock, NodeDisk, NodeLife } from '@trunkline/platform';
import { batchesIn, buildBatch, RecordBatch } from '@trunkline/kafka-records';
import { DEFAULT_LOG_CONFIG, type LogOptions, PartitionLog } from '../index.js';
import { MARKER_GUARD_FILE } from '../files/log-files.js';
import type { LogConfig } from '../log.js';

let root: string;
let dir: string;
let warnings: string[];
/** Closes the files that a test leaves open, which Windows could not remove. */
let life: NodeLife;
beforeEach(() => {
  life = new NodeLife();
  root = mkdtempSync(join(tmpdir(), 'recovery-'));
  dir = `${root}/orders-0`;
  warnings = [];
});
afterEach(async () => {
  await life.end();
  rmSync(root, { recursive: true, force: true });
});

const logger: Logger = { ...silentLogger, warn: (message) => void warnings.push(message) };
const FIRST = '00000000000000000000.log';

function open(clean: boolean, config: Partial<LogConfig> = {}, more: Partial<LogOptions> = {}): Promise<PartitionLog> {
  return PartitionLog.open({
    disk: life.disk(new NodeDisk()),
    clock: nodeClock,
    crc32c,
    compression,
    logger,
    dir,
    identity: { topic: 'orders', topicId: 'abcdefghijklmnopqrstuv' as Uuid, partition: 0 },
    config: { ...DEFAULT_LOG_CONFIG, indexIntervalBytes: 1000, ...config },
    clean,
    ...more,
  });
}

/** Appends batches of one record and about 700 bytes each, with no zeros in the payload. */
function append(log: PartitionLog, from: number, count: number): void {
  for (let at = from; at < from + count; at++) {
    const value = utf8(`${at}:`.padEnd(630, `${at}.`));
    const producer = { producerId: 5n, producerEpoch: 0, baseSequence: at };
    log.appendAsLeader(
      RecordBatch.parse(buildBatch([{ value, timestampMs: 1000 + at }], { crc32c, ...producer })),
      2 as Epoch,
    );
  }
}

const ending = (suffix: string): string[] =>
  readdirSync(dir).filter((name) => name.endsWith(suffix) && name !== MARKER_GUARD_FILE);

/** Simulates a killed process: all records are in the files, but the log is not closed. */
async function killed(count: number, config: Partial<LogConfig> = {}): Promise<void> {
  const log = await open(false, config);
  append(log, 0, count);
  await log.flush();
  // A killed process stops writing, but this one continues, so wait until each rolled segment has its snapshot.
  while (ending('.snapshot').length < ending('.log').length - 1 || ending('.tmp').length > 0) {
    await new Promise((resolve) => setImmediate(resolve));
  }
  await life.end();
  life = new NodeLife();
}

async function stopped(count: number, config: Partial<LogConfig> = {}): Promise<void> {
  const log = await open(false, config);
  append(log, 0, count);
  await log.close();
}

async function offsets(log: PartitionLog): Promise<number[]> {
  const found: number[] = [];
  for (let at = log.startOffset; at < log.endOffset;) {
    const read = await log.read(at, log.endOffset, 1 << 20, true);
    for (const chunk of read.chunks) for (const batch of batchesIn(chunk)) found.push(batch.baseOffset);
    at = read.nextOffset;
  }
  return found;
}

const upTo = (count: number): number[] => Array.from({ length: count }, (_, at) => at);
const path = (name = FIRST): string => `${dir}/${name}`;

function edit(name: string, change: (bytes: Uint8Array) => Uint8Array | void): void {
  const bytes = readFileSync(path(name));
  writeFileSync(path(name), change(bytes) ?? bytes);
}

/** Returns the position of each batch in a file. */
function positions(name = FIRST): number[] {
  let at = 0;
  return [...batchesIn(readFileSync(path(name)))].map(({ sizeBytes }) => (at += sizeBytes) - sizeBytes);
}

async function expectRecovered(count: number, config: Partial<LogConfig> = {}): Promise<void> {
  const log = await open(false, config);
  expect(await offsets(log)).toEqual(upTo(count));
  expect([log.endOffset, log.durableEnd]).toEqual([count, count]);
  expect(log.activeProducers()[0]).toMatchObject({ producerId: 5n, lastSequence: count - 1 });
  expect(log.epochForOffset((count - 1) as Offset)).toBe(2);
  append(log, count, 1);
  await log.close();
  const again = await open(true, config);
  expect(await offsets(again)).toEqual(upTo(count + 1));
  await again.close();
}

describe('after kill -9 a log', () => {
  it('has everything that was written', async () => {
    await killed(20);
    await expectRecovered(20);
    expect(warnings).toEqual([]);
  });

  it('has every record across several segments', async () => {
    await killed(20, { segmentBytesMax: 3000 });
    await expectRecovered(20, { segmentBytesMax: 3000 });
  });

  it.each([1, 8, 11, 12, 60, 61, 100, 600])('drops a last batch that was cut off after %d bytes', async (kept) => {
    await killed(5);
    truncateSync(path(), positions()[4]! + kept);
    await expectRecovered(4);
    // A batch starts with a zero, which cannot be told from padding.
    expect(warnings).toEqual(kept === 1 ? [] : ['truncated a torn tail']);
  });

  it('drops a last batch with a wrong checksum', async () => {
    await killed(5);
    edit(FIRST, (bytes) => void (bytes[bytes.length - 3]! ^= 1));
    await expectRecovered(4);
  });

  it('drops trailing zeros or garbage', async () => {
    for (const tail of [
      Buffer.alloc(5000),
      Buffer.from(Array.from({ length: 5000 }, (_, at) => (at * 37 + 11) & 255)),
    ]) {
      rmSync(dir, { recursive: true, force: true });
      await killed(5);
      edit(FIRST, (bytes) => Buffer.concat([bytes, tail]));
      await expectRecovered(5);
    }
  });

  it('ends at a sector that never reached the disk, even if valid batches follow it', async () => {
    for (let lost = 0; lost < 7; lost++) {
      rmSync(dir, { recursive: true, force: true });
      await killed(8);
      const sector = 512 * (lost + 2);
      const survive = positions().findLastIndex((at) => at <= sector);
      edit(FIRST, (bytes) => void bytes.fill(0, sector, sector + 512));
      const log = await open(false);
      expect(await offsets(log)).toEqual(upTo(survive));
      expect(log.endOffset).toBe(survive);
      await log.close();
    }
  });

  it('does not open when valid batches follow a damaged one, and leaves the file unchanged', async () => {
    await killed(8);
    const begins = positions();
    for (const [batch, at] of [
      [0, 30],
      [3, 200],
      [6, 18],
      [3, 16],
      [3, 9],
    ] as const) {
      const before = readFileSync(path());
      edit(FIRST, (bytes) => void (bytes[begins[batch]! + at]! ^= 0x10));
      const damaged = readFileSync(path());
      const where = `orders-0/${FIRST} is damaged at byte ${begins[batch]} \\(offset ${batch}\\)`;
      await expect(open(false)).rejects.toThrow(new RegExp(where));
      expect(readFileSync(path()).equals(damaged)).toBe(true);
      writeFileSync(path(), before);
    }
    await expectRecovered(8);
  });

  it('does not open when a sealed segment is damaged or missing', async () => {
    await killed(20, { segmentBytesMax: 3000 });
    const log = await open(false, { segmentBytesMax: 3000 });
    await log.close(); // This moves the recovery point past the first segments.
    const second = readdirSync(dir).filter((name) => name.endsWith('.log'))[1]!;
    const bytes = readFileSync(path(second));
    rmSync(path(second));
    await expect(open(false)).rejects.toThrow(/the next segment starts at offset/);
    edit(FIRST, (first) => void (first[first.length - 5]! ^= 1));
    writeFileSync(path(second), bytes);
    await expect(open(true)).rejects.toThrow(/is damaged at byte/);
  });

  it('rebuilds missing or invalid indexes', async () => {
    const config = { segmentBytesMax: 3000 };
    await stopped(20, config);
    for (const name of readdirSync(dir).filter((each) => each.endsWith('index'))) {
      if (name.startsWith('00000000000000000000')) rmSync(path(name));
      else edit(name, (bytes) => void bytes.fill(7));
    }
    const log = await open(true, config);
    expect(await offsets(log)).toEqual(upTo(20));
    expect(await log.offsetForTime(1011, log.endOffset)).toMatchObject({ offset: 11 });
    await log.close();
  });

  it('falls back to an older producer snapshot, or to none, when one is invalid', async () => {
    const config = { segmentBytesMax: 3000 };
    await killed(20, config);
    for (const name of readdirSync(dir).filter((each) => each.endsWith('.snapshot'))) {
      edit(name, (bytes) => void (bytes[bytes.length - 1]! ^= 1));
    }
    await expectRecovered(20, config);
  });

  it('keeps the epochs below its recovery point, even if it was killed during a roll', async () => {
    const log = await open(false);
    append(log, 0, 2);
    await log.flush();
    await log.checkpoint();
    writeFileSync(path('00000000000000000002.log'), ''); // The next segment exists, but the first is not sealed yet.
    const again = await open(false);
    expect([again.endOffset, again.epochForOffset(1 as Offset)]).toEqual([2, 2]);
    await again.close();
  });

  it('removes half-written files', async () => {
    await killed(3);
    writeFileSync(path('leader-epoch-checkpoint.tmp'), 'half');
    writeFileSync(path('00000000000000000003.snapshot.tmp'), '');
    await expectRecovered(3);
    expect(ending('.tmp')).toEqual([]);
  });
});

describe('after a clean shutdown a log', () => {
  it('opens without scanning its segments', async () => {
    await stopped(50);
    let bytesRead = 0;
    class WatchedDisk extends NodeDisk {
      override async open(name: string): Promise<DiskFile> {
        const file = await super.open(name);
        const read = file.read.bind(file);
        file.read = async (at, length) => {
          const bytes = await read(at, length);
          if (name.endsWith('.log')) bytesRead += bytes.byteLength;
          return bytes;
        };
        return file;
      }
    }
    const log = await open(true, {}, { disk: new WatchedDisk() });
    expect(log.endOffset).toBe(50);
    expect(bytesRead).toBeLessThan(8000);
    await log.close();
  });

  it('does not open when durable records are missing from its end', async () => {
    await stopped(5);
    truncateSync(path(), positions()[4]! + 100);
    await expect(open(true)).rejects.toThrow(/is damaged/);
    truncateSync(path(), positions()[3]!);
    await expect(open(true)).rejects.toThrow(/the log ends here, but offsets up to 5 were durable/);
    rmSync(path());
    await expect(open(true)).rejects.toThrow(/offsets up to 5 were durable, but there are no segments/);
  });

  it('reports damage only to reads that reach it', async () => {
    await stopped(20);
    edit(FIRST, (bytes) => void (bytes[positions()[4]! + 300]! ^= 1));
    const log = await open(true);
    const read = async (from: number, until: number): Promise<number> =>
      (await log.read(from as Offset, until as Offset, 1 << 20, true)).nextOffset;
    expect(await read(0, 4)).toBe(4);
    expect(await read(2, 8)).toBe(4);
    await expect(read(4, 8)).rejects.toThrow(/CORRUPT_MESSAGE: .*checksum mismatch in the batch at offset 4/);
    expect(await read(5, 20)).toBe(20);
    append(log, 20, 1);
    expect(await log.flush()).toBe(21);
    await log.close();
  });
});

describe('a directory', () => {
  it('with data of another topic is rejected', async () => {
    await stopped(1);
    const other = { topic: 'orders', topicId: 'zzzzzzzzzzzzzzzzzzzzzz' as Uuid, partition: 0 };
    await expect(open(true, {}, { identity: other })).rejects.toThrow(
      /orders-0 cannot be used: it holds topic id abcdefghijklmnopqrstuv, but zzzzzzzzzzzzzzzzzzzzzz was expected/,
    );
  });

  it('without partition.metadata is rejected', async () => {
    await stopped(1);
    rmSync(path('partition.metadata'));
    await expect(open(true)).rejects.toThrow(/no partition.metadata that identifies their topic/);
    expect(existsSync(path())).toBe(true);
  });

  it('with a malformed checkpoint is rejected', async () => {
    await stopped(1);
    writeFileSync(path('recovery-point-offset-checkpoint'), '0\n1\nmany\n');
    await expect(open(true)).rejects.toThrow(/recovery-point-offset-checkpoint is malformed: "many" is not a number/);
  });
});
