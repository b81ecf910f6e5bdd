import { beforeEach, describe, expect, it, jest } from '@jest/globals';
import { type Epoch, type Offset, silentLogger } from '@trunkline/kernel';
import { crc32c } from '@trunkline/platform';
import { batchesIn, buildEndTransactionMarker, RecordBatch } from '@trunkline/kafka-records';
import { appendTo, LogFixture } from '@trunkline/test-support';
import { readWhole, replaceFile } from '../files/checkpoint-file.js';
import { type Log, type LogConfig, MovableLog, type PartitionLog } from '../index.js';
import { Segment } from '../segment/segment.js';
import { TransactionTracker } from './transaction-tracker.js';

const DIR = '/data/orders-0';
/** Three or four batches per segment. */
const SMALL = { segmentBytesMax: 300 };

let fixture: LogFixture;
let log: PartitionLog;
let warnings: string[];
beforeEach(async () => {
  fixture = new LogFixture();
  warnings = [];
  log = await fixture.open(SMALL);
});

const write = (id: number, value: string) =>
  appendTo(log, [value], { producerId: BigInt(id), producerEpoch: 0, isTransactional: true });

function end(id: number, type: 'COMMIT' | 'ABORT') {
  const options = { crc32c, producerId: BigInt(id), producerEpoch: 0 };
  const bytes = buildEndTransactionMarker({ type, coordinatorEpoch: 1 }, 1000, options);
  return log.appendAsLeader(RecordBatch.parse(bytes), 0 as Epoch).baseOffset;
}

/** Producer 1 aborts one long transaction, while producer 2 commits and aborts short ones. */
async function history() {
  write(1, 'aborted long');
  for (let round = 0; round < 8; round++) {
    write(2, round % 2 === 0 ? `kept ${round}` : 'aborted short');
    end(2, round % 2 === 0 ? 'COMMIT' : 'ABORT');
  }
  write(1, 'aborted long');
  end(1, 'ABORT');
  write(1, 'kept last');
  end(1, 'COMMIT');
  await log.flush();
}
const KEPT = ['kept 0', 'kept 2', 'kept 4', 'kept 6', 'kept last'];

/** Reads as a read_committed consumer does. */
async function committed(from: Log = log, bytesMax = 1) {
  const { transactions, endOffset } = from;
  const until = transactions!.firstUnstableOffset(endOffset) ?? endOffset;
  const values: string[] = [];
  for (let at = from.startOffset; at < until;) {
    const { chunks, nextOffset, aborted } = await transactions!.read(at, until, bytesMax, true);
    for (const batch of chunks.flatMap((chunk) => [...batchesIn(chunk)])) {
      const { producerId, baseOffset } = batch;
      const isAborted = aborted.some(
        (each) => each.producerId === producerId && each.firstOffset <= baseOffset && baseOffset <= each.lastOffset,
      );
      if (isAborted || batch.isControl) continue;
      for (const { value } of batch.records()) values.push(Buffer.from(value!).toString());
    }
    expect(nextOffset).toBeGreaterThan(at);
    at = nextOffset;
  }
  return values;
}

const filesOf = async (suffix: string) => (await fixture.disk.list(DIR)).filter((name) => name.endsWith(suffix)).sort();

async function reopen(change: () => Promise<unknown> = async () => {}, config: Partial<LogConfig> = SMALL) {
  await log.close();
  await change();
  const logger = { ...silentLogger, warn: (message: string) => void warnings.push(message) };
  log = await fixture.open(config, { clean: true, logger });
}

async function alter(name: string, change: (bytes: Uint8Array) => Uint8Array) {
  await replaceFile(fixture.disk, DIR, name, change(new Uint8Array(await readWhole(fixture.disk, `${DIR}/${name}`))));
}
const flip = (at: number) => (bytes: Uint8Array) => bytes.with(at, bytes.at(at)! ^ 1);
const eachFile = (suffix: string, change: (name: string) => Promise<void>) => async () => {
  const names = await filesOf(suffix);
  expect(names.length).toBeGreaterThan(3);
  for (const name of names) await change(name);
};
const remove = (name: string) => fixture.disk.remove(`${DIR}/${name}`);

describe('the index of aborted transactions', () => {
  it('is read from its files after a restart, without reading later batches', async () => {
    await history();
    const [, second] = await filesOf('.log');
    await reopen();
    await alter(second!, flip(70));
    expect(await log.transactions.abortedBetween(0 as Offset, 1 as Offset)).toEqual([
      { producerId: 1n, firstOffset: 0, lastOffset: 18 },
    ]);
    expect(warnings).toEqual([]);
  });

  it.each([
    ['a flipped bit', flip(-1)],
    ['a lost entry', (bytes: Uint8Array) => bytes.subarray(0, Math.max(1, bytes.length - 32))],
    ['no content', () => new Uint8Array(0)],
  ])('is rebuilt and saved if its files have %s', async (_name, change) => {
    await history();
    await reopen(eachFile('.txnindex', (name) => alter(name, change)));
    expect(await committed()).toEqual(KEPT);
    expect(warnings).toContain('an index of aborted transactions is damaged and is rebuilt');
    appendTo(log, ['plain']);
    warnings = [];
    await reopen();
    expect(await committed()).toEqual([...KEPT, 'plain']);
    expect(warnings).toEqual([]);
  });

  it.each([[['.txnindex']], [['.txnindex', '.snapshot']]])(
    'is rebuilt if the %j files are missing',
    async (suffixes) => {
      await history();
      await reopen(async () => {
        for (const suffix of suffixes) await eachFile(suffix, remove)();
      });
      expect(await Promise.all([committed(), committed(log, 1000)])).toEqual([KEPT, KEPT]);
    },
  );

  it('is not taken from the intact file of another segment', async () => {
    await history();
    const first = await readWhole(fixture.disk, `${DIR}/${(await filesOf('.txnindex'))[0]}`);
    await reopen(eachFile('.txnindex', (name) => alter(name, () => first)));
    expect(await committed()).toEqual(KEPT);
  });

  it('fails the read if damaged batches hide how a transaction ended', async () => {
    await history();
    const [, second] = await filesOf('.log');
    await reopen(eachFile('.txnindex', remove));
    await alter(second!, flip(70));
    await expect(committed()).rejects.toThrow('CORRUPT_MESSAGE');
    expect(log.isDamaged).toBe(true);
  });

  it('does not survive a truncation after which other batches fill the same bytes', async () => {
    write(1, 'value');
    end(1, 'COMMIT');
    await reopen();
    await log.truncateTo(1 as Offset);
    expect(await filesOf('.txnindex')).toEqual([]);
    end(1, 'ABORT');
    expect(await committed()).toEqual([]);
  });

  it('is neither written nor consulted in a log without transactions', async () => {
    for (let count = 0; count < 10; count++) appendTo(log, ['plain']);
    await reopen();
    expect(await committed()).toHaveLength(10);
    await log.checkpoint();
    expect(await filesOf('.txnindex')).toEqual([]);
  });

  it('rolls the log when it is full', async () => {
    await reopen(undefined, { indexBytesMax: 100 });
    for (let count = 0; count < 10; count++) {
      write(1, 'aborted');
      end(1, 'ABORT');
    }
    expect(log.segmentCount).toBe(4);
    expect(await committed()).toEqual([]);
  });

  it.each([
    ['the batches are', 1],
    ['the list is', 2],
  ])('returns nothing from segments that are removed while %s read', async (_name, readNumber) => {
    await history();
    await reopen(eachFile('.txnindex', remove));
    let reads = 0;
    const spy = jest.spyOn(Segment.prototype, 'readAt').mockImplementation(async function (this: Segment, at, length) {
      const bytes = (await readWhole(fixture.disk, this.path)).subarray(at, at + length);
      if (++reads === readNumber) await log.advanceStartOffset(log.endOffset);
      return bytes;
    });
    await expect(log.transactions.read(0 as Offset, log.endOffset, 1, true)).rejects.toThrow('outside the range');
    spy.mockRestore();
  });

  it('stays consistent with the batches while compaction removes aborted ones', async () => {
    await history();
    await log.checkpoint();
    log.reconfigure({ ...log.config, compacts: true, segmentBytesMax: 700 });
    const sizeBefore = log.sizeBytes;
    const resources = { keyMapBytes: 1 << 20, ioBytes: 4096, random: { below: () => 1 }, pace: async () => {} };
    const cleaning = { isDone: false };
    const cleaned = log.compaction.clean(resources).finally(() => (cleaning.isDone = true));
    while (!cleaning.isDone) expect(await committed()).toEqual(KEPT);
    await cleaned;
    expect(log.sizeBytes).toBeLessThan(sizeBefore);
    expect(await committed()).toEqual(KEPT);
    await reopen(undefined, log.config);
    expect(await committed()).toEqual(KEPT);
  });

  it('follows a log to another directory', async () => {
    await history();
    write(3, 'open');
    const movable = new MovableLog(log);
    const nothing = async () => {};
    const copy = await fixture.open({}, { dir: '/other/orders-0' });
    await movable.moveTo(copy, { pace: nothing, commit: nothing, revoke: nothing });
    expect(await committed(movable)).toEqual(KEPT);
    expect(movable.transactions.oldestOpen()).toMatchObject({ producerId: 3n, firstOffset: 21 });
  });
});

describe('the first unstable offset', () => {
  it('waits for the high watermark to pass a marker, also after a restart', async () => {
    appendTo(log, ['plain']);
    write(1, 'value');
    end(1, 'COMMIT');
    log.replicatedEnd = () => 2 as Offset;
    await reopen();
    expect([2, 3].map((at) => log.transactions.firstUnstableOffset(at as Offset))).toEqual([1, undefined]);
  });

  it('holds while a truncation rebuilds the producer state', async () => {
    write(1, 'open');
    await history();
    write(3, 'open');
    for (let count = 0; count < 6; count++) appendTo(log, ['plain']);
    const first = log.transactions.firstUnstableOffset(log.endOffset);
    const seen = new Set<number | undefined>();
    const truncation = { isDone: false };
    void log.truncateTo((first! + 1) as Offset).finally(() => (truncation.isDone = true));
    while (!truncation.isDone) seen.add(log.transactions.firstUnstableOffset(await Promise.resolve(log.endOffset)));
    expect([...seen]).toEqual([22]);
  });

  it('is never too high when more transactions await the high watermark than are tracked', () => {
    const tracker = new TransactionTracker(64);
    for (let at = 0; at < 10_000; at += 2) {
      tracker.wrote(1n, at);
      tracker.ended(1n, at + 1, true);
    }
    expect(tracker.unreplicated.length).toBeLessThanOrEqual(1024);
    expect(tracker.aborted.count).toBeLessThanOrEqual(64);
    expect(tracker.firstUnstableOffset(5001)).toBeLessThanOrEqual(5000);
    expect([9999, 10_000].map((at) => tracker.firstUnstableOffset(at))).toEqual([9998, undefined]);
  });
});
