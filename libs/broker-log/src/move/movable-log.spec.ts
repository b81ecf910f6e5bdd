import { describe, expect, it } from '@jest/globals';
import { asError, type Epoch, fromUtf8, type Offset, silentLogger, type Uuid } from '@trunkline/kernel';
import { compression, crc32c, nodeClock } from '@trunkline/platform';
import { appendTo, batchOf, GatedDisk, recordsOf, SimDisk, SimRandom } from '@trunkline/test-support';
import {
  DEFAULT_LOG_CONFIG,
  type FlushMode,
  type LogIdentity,
  LogManager,
  MovableLog,
  type MoveSteps,
} from '../index.js';

const orders: LogIdentity = { topic: 'orders', topicId: 'abcdefghijklmnopqrstuv' as Uuid, partition: 0 };
const config = { ...DEFAULT_LOG_CONFIG, segmentBytesMax: 4_000 };

/** Two data directories on one simulated disk. */
async function open(disk: SimDisk | GatedDisk, dir: string): Promise<LogManager> {
  const process = disk instanceof SimDisk ? disk.process() : disk;
  await process.makeDir(dir);
  await process.syncDir('/');
  return LogManager.open({ disk: process, clock: nodeClock, crc32c, compression, logger: silentLogger, dir });
}

const stepsOf = (from: LogManager): MoveSteps => ({
  pace: async () => {},
  commit: () => from.mark(orders, 'replaced', true),
  revoke: () => from.mark(orders, 'replaced', false),
});

const textsOf = async (log: Parameters<typeof recordsOf>[0]): Promise<string[]> =>
  (await recordsOf(log)).map(({ value }) => fromUtf8(value!));

describe('a log that moves to another directory', () => {
  it.each<FlushMode>(['group-commit', 'os'])(
    'accepts writes during the move, and loses nothing (%s)',
    async (flush) => {
      const sim = new SimDisk({ seed: 5 });
      const slow = new GatedDisk(sim.process());
      const [one, two] = [await open(sim, '/one'), await open(slow, '/two')];
      const log = new MovableLog(await one.openLog(orders, { ...config, flush }));
      const reported: number[] = [];
      log.onDurable = (end) => void reported.push(end);
      const texts: string[] = [];
      const append = (): void => {
        texts.push(`record ${texts.length}`);
        log.appendAsLeader(batchOf([texts.at(-1)!]), 0 as Epoch);
      };
      for (let count = 0; count < 300; count++) append();
      const copy = await two.openFuture(orders, { ...config, flush });
      slow.hold();
      let [isMoving, isCommitted] = [true, false];
      const commit = async (): Promise<void> => {
        isCommitted = true; // From here on a crash may open the copy.
        await one.mark(orders, 'replaced', true);
        for (let tick = 0; tick < 20; tick++) await new Promise(setImmediate);
      };
      const moved = log.moveTo(copy, { ...stepsOf(one), commit }).finally(() => (isMoving = false));
      for (let tick = 0; isMoving; tick++) {
        append();
        await new Promise(setImmediate);
        if (isCommitted) expect(copy.durableEnd).toBeGreaterThanOrEqual(log.durableEnd);
        if (tick % 7 === 0) slow.step();
      }
      slow.release();
      const left = await moved;
      append();
      await log.flush();
      expect([log.current, left.dir]).toEqual([copy, '/one/orders-0']);
      expect(await textsOf(copy)).toEqual(texts);
      expect(reported).toEqual(reported.toSorted((a, b) => a - b));
      expect(reported.at(-1)).toBe(texts.length);
      expect(await one.replicaAt(orders)).toBe('replaced');
    },
  );

  it('does not keep memory borrowed from a follower', async () => {
    const sim = new SimDisk({ seed: 5 });
    const slow = new GatedDisk(sim.process());
    const [one, two] = [await open(sim, '/one'), await open(slow, '/two')];
    const log = new MovableLog(await one.openLog(orders, DEFAULT_LOG_CONFIG));
    const texts: string[] = [];
    let borrowed: ReturnType<typeof batchOf>[] = [];
    const append = (): void => {
      for (const batch of borrowed) if (batch.nextOffset <= log.durableEnd) batch.bytes.fill(0);
      borrowed = borrowed.filter(({ bytes }) => bytes.some((byte) => byte !== 0));
      const text = `${texts.length}`.padEnd(5_000);
      borrowed.push(batchOf([text], { baseOffset: texts.length, leaderEpoch: 0 }));
      texts.push(text);
      log.appendAsFollower(borrowed.slice(-1));
    };
    append();
    const copy = await two.openFuture(orders, DEFAULT_LOG_CONFIG);
    slow.hold();
    let isMoving = true;
    const moved = log.moveTo(copy, stepsOf(one)).finally(() => (isMoving = false));
    for (let tick = 0; isMoving; tick++) {
      append();
      if (tick % 7 === 0) slow.step();
      await new Promise(setImmediate);
    }
    slow.release();
    await moved;
    await log.flush();
    expect(await textsOf(copy)).toEqual(texts);
  });

  it('leaves one log with every acknowledged record, whenever the power fails', async () => {
    const ends = new Set<string | undefined>();
    for (let seed = 1; seed <= 100; seed++) {
      const disk = new SimDisk({ seed });
      const random = new SimRandom(seed);
      const [one, two] = [await open(disk, '/one'), await open(disk, '/two')];
      const log = new MovableLog(await one.openLog(orders, config));
      for (let count = 0; count < 30; count++) appendTo(log.current, [`old ${count}`]);
      const moved = log.moveTo(await two.openFuture(orders, config), stepsOf(one)).catch(asError);
      const turns = random.below(600);
      for (let tick = 0; tick < turns; tick++) {
        if (tick % 10 === 0) log.appendAsLeader(batchOf([`new ${tick}`]), 0 as Epoch);
        await Promise.resolve();
      }
      const acknowledged = log.durableEnd;
      disk.crash();
      await moved;
      const [first, second] = [await open(disk, '/one'), await open(disk, '/two')];
      const mark = await first.replicaAt(orders);
      ends.add(mark);
      const kept = await (mark === 'replaced' ? second : first).openLog(orders, config);
      expect([seed, kept.endOffset >= acknowledged]).toEqual([seed, true]);
    }
    expect(ends).toEqual(new Set(['whole', 'replaced'])); // The seeds must cover both outcomes.
  });

  it('mirrors a truncation during the move', async () => {
    const disk = new SimDisk({ seed: 3 });
    const [one, two] = [await open(disk, '/one'), await open(disk, '/two')];
    const log = new MovableLog(await one.openLog(orders, config));
    for (let count = 0; count < 50; count++) appendTo(log.current, [`record ${count}`]);
    let isPaced = (): void => {};
    const paced = new Promise<void>((resolve) => (isPaced = resolve));
    const moved = log.moveTo(await two.openFuture(orders, config), { ...stepsOf(one), pace: () => paced });
    await log.truncateTo(20 as Offset);
    log.appendAsLeader(batchOf(['another']), 1 as Epoch);
    isPaced();
    await moved;
    expect((await textsOf(log.current)).slice(19)).toEqual(['record 19', 'another']);
    expect(log.endOffsetForEpoch(0 as Epoch)).toEqual({ epoch: 0, endOffset: 20 });
  });

  it.each([0, 1, 3])('drops records that were truncated while the move waited (%d new ones)', async (count) => {
    const disk = new SimDisk({ seed: 3 });
    const [one, two] = [await open(disk, '/one'), await open(disk, '/two')];
    const log = new MovableLog(await one.openLog(orders, config));
    const copy = await two.openFuture(orders, config);
    for (const each of [log, copy])
      for (const text of ['kept', 'lost']) each.appendAsLeader(batchOf([text]), 0 as Epoch);
    await log.truncateTo(1 as Offset);
    const texts = Array.from({ length: count }, (_, index) => `new ${index}`);
    for (const text of texts) log.appendAsLeader(batchOf([text]), 1 as Epoch);
    await log.flush();
    await log.moveTo(copy, stepsOf(one));
    expect(await textsOf(log.current)).toEqual(['kept', ...texts]);
  });

  it('stays in its directory when the target disk fails', async () => {
    const disk = new SimDisk({ seed: 3 });
    const [one, two] = [await open(disk, '/one'), await open(disk, '/two')];
    const log = new MovableLog(await one.openLog(orders, config));
    appendTo(log.current, ['a']);
    const copy = await two.openFuture(orders, config);
    disk.fail('sync', /^\/two\/.*\.log$/, 'EIO');
    await expect(log.moveTo(copy, stepsOf(one))).rejects.toThrow('EIO');
    log.appendAsLeader(batchOf(['b']), 0 as Epoch);
    await log.flush();
    expect([await one.replicaAt(orders), await two.replicaAt(orders), log.durableEnd]).toEqual(['whole', 'future', 2]);
  });
});
