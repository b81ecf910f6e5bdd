import { beforeEach, describe, expect, it } from '@jest/globals';
import { type Disk, silentLogger, utf8 } from '@trunkline/kernel';
import { LogFixture, RecordingLogger, SimDisk } from '@trunkline/test-support';
import { append, committedRecords, keyed, RESOURCES } from '../../test/compaction-fixture.js';
import { LogCleaner, type LogCleanerConfig, type LogConfig, type LogOptions, type PartitionLog } from '../index.js';
import { DiskSpaceTracker } from '../manager/disk-space-tracker.js';
import { KeyMap } from './key-map.js';

const DIR = '/data/orders-0';
const SEGMENT_MS = 100;

let disk: SimDisk;
let fixture: LogFixture;
let log: PartitionLog;

beforeEach(() => {
  disk = new SimDisk({ seed: 1 });
  fixture = new LogFixture(disk);
});

async function open(config: Partial<LogConfig> = {}, more: Partial<LogOptions> = {}): Promise<void> {
  log = await fixture.open({ compacts: true, deletes: false, segmentMs: SEGMENT_MS, ...config }, more);
}

function write(...texts: string[]): void {
  for (const text of texts) append(log, keyed([text], fixture.clock.nowMs()));
}

async function roll(): Promise<void> {
  fixture.clock.advance(2 * SEGMENT_MS);
  await log.compaction.inspect();
}

const content = async () => (await committedRecords(log)).map(({ offset, text }) => `${offset}:${text}`).join(' ');
const temporaryFiles = () => disk.names(DIR).filter((name) => /^\d+\..*\.tmp$/.test(name));

describe('the cleaner', () => {
  const CONFIG: LogCleanerConfig = {
    concurrency: 1,
    backoffMs: 1000,
    dedupeBufferBytes: 1 << 20,
    ioBufferBytes: 8192,
    ioBytesPerSecondMax: Infinity,
  };
  const start = (config: Partial<LogCleanerConfig> = {}, logger = silentLogger) =>
    new LogCleaner({ ...RESOURCES, clock: fixture.clock, logger, config: { ...CONFIG, ...config }, logs: () => [log] });

  it('is off with no threads, and keeps to its I/O rate', async () => {
    await open();
    for (let count = 0; count < 20; count++) write(`a=${'x'.repeat(1000)}`);
    const { sizeBytes } = log;
    const cleaner = start({ concurrency: 0 });
    await fixture.clock.pass(5000);
    expect(log.segmentCount).toBe(1);
    cleaner.reconfigure({ ...CONFIG, ioBytesPerSecondMax: sizeBytes });
    await fixture.clock.pass(1000 + 1900);
    expect(cleaner.stats.cleanings).toBe(0);
    await fixture.clock.pass(200);
    expect(cleaner.stats).toMatchObject({
      cleanings: 1,
      bytesRead: 2 * sizeBytes,
      bytesRemoved: sizeBytes - log.sizeBytes,
    });
    await cleaner.close();
    expect(fixture.clock.pending).toBe(0);
  });

  it('lets the event loop run although the disk never makes it wait', async () => {
    let spentMs = 0;
    const clock = {
      nowMs: () => fixture.clock.nowMs(),
      monotonicMs: () => (spentMs += 1),
      after: (ms: number, run: () => void) => fixture.clock.after(ms, run),
    };
    await open({}, { clock });
    for (let count = 0; count < 50; count++) write(`a=${count}`);
    let isDone = false;
    await roll();
    const cleaning = log.compaction.clean({ ...RESOURCES, ioBytes: 1 }).then(() => (isDone = true));
    await new Promise(setImmediate);
    expect(isDone).toBe(false);
    await fixture.clock.pass(1);
    await cleaning;
  });

  it.each(['reserve', 'ENOSPC'])('reports a full disk (%s), leaves the log in service, and recovers', async (cause) => {
    const logger = new RecordingLogger();
    let freeBytes = 1e6;
    const volume: Pick<Disk, 'space'> = { space: async () => ({ freeBytes, totalBytes: 1e6 }) };
    const room = new DiskSpaceTracker({
      disk: volume,
      dir: DIR,
      logger: silentLogger,
      reserveBytes: 1000,
      onRefreshDue() {},
    });
    await open({}, { room });
    write('a=1', 'a=2');
    await roll();
    if (cause === 'reserve') freeBytes = 550;
    else disk.fail('write', /log\.tmp$/, 'ENOSPC', 100);
    await room.refresh();
    const cleaner = start({}, logger);
    await fixture.clock.pass(5000);
    expect(cleaner.uncleanable).toEqual([{ name: 'orders-0', reason: expect.stringMatching(/no space|ENOSPC/) }]);
    expect(logger.messages('error')).toEqual([expect.stringContaining('cannot be compacted')]);
    expect([await content(), log.failed, temporaryFiles()]).toEqual(['0:a=1 1:a=2', undefined, []]);

    freeBytes = 900; // Producers are still rejected.
    disk.heal();
    await room.refresh();
    await fixture.clock.pass(10_000);
    expect([await content(), cleaner.uncleanable]).toEqual(['1:a=2', []]);
  });
});

describe('a segment swap', () => {
  const clean = () => roll().then(() => log.compaction.clean(RESOURCES));

  it('makes reads wait for no step except the rename of the segment', async () => {
    await open({}, { tailBytesMax: 0 });
    write('a=1', 'a=2');
    await roll();
    write('b=1');
    await roll();
    const seen: unknown[] = [];
    const read = async () => `${await content()} @${(await log.offsetForTime(0, log.endOffset))?.offset}`;
    for (const act of ['syncDir', 'remove'] as const) {
      const original = disk[act].bind(disk);
      disk[act] = async (path) => {
        await original(path);
        seen.push(await Promise.race([read(), new Promise((resolve) => setImmediate(resolve, 'blocked'))]));
      };
    }
    await log.compaction.clean(RESOURCES);
    expect([...new Set(seen)]).toEqual(['0:a=1 1:a=2 2:b=1 @0', '1:a=2 2:b=1 @1']);
  });

  it('works on a file system that cannot replace an open file', async () => {
    await open({}, { tailBytesMax: 0 });
    write('a=1', 'a=2');
    disk.fail('rename', /log\.tmp$/, 'EPERM');
    await clean();
    expect(await content()).toBe('1:a=2');
  });

  it('never fails a read', async () => {
    await open({ segmentBytesMax: 300 }, { tailBytesMax: 0 });
    for (let value = 0; value < 30; value++) write(`k${value % 7}=${value}`);
    await roll();
    let isCleaning = true;
    const cleaning = clean().finally(() => (isCleaning = false));
    const repeat = async (read: () => Promise<void>) => {
      while (isCleaning) await read();
    };
    await Promise.all([
      repeat(async () => expect(await content()).toContain('29:k1=29')),
      repeat(async () => expect(await log.offsetForTime(0, log.endOffset)).toBeDefined()),
    ]);
    expect(await cleaning).toMatchObject({ isComplete: true });
  });
});

describe('the key map', () => {
  it('tells keys apart although all of their hashes are equal', () => {
    const map = new KeyMap({ bytesMax: 4 << 20, baseOffset: 2 ** 40, endOffset: 2 ** 41, random: { below: () => 0 } });
    const keys = ['', 'a', 'b', 'ab', 'a\0', 'x'.repeat(300_000), `${'x'.repeat(299_999)}y`, 'c'].map(utf8);
    for (const [index, key] of keys.entries()) expect(map.put(key, 0, key.length, 2 ** 40 + index)).toBe(true);
    expect(keys.map((key) => map.get(key, 0, key.length) - 2 ** 40)).toEqual([0, 1, 2, 3, 4, 5, 6, 7]);
    expect(map.get(utf8('d'), 0, 1)).toBe(-1);
  });

  it('accepts one key of any size, and when it is full still updates known keys', () => {
    const map = new KeyMap({ ...RESOURCES, bytesMax: 100, baseOffset: 0, endOffset: 100 });
    const large = new Uint8Array(1000);
    expect([map.put(large, 0, 1000, 1), map.put(large, 0, 1, 2), map.put(large, 0, 1000, 3)]).toEqual([
      true,
      false,
      true,
    ]);
    expect(map.get(large, 0, 1000)).toBe(3);
  });
});
