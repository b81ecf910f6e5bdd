import { describe, expect, it } from '@jest/globals';
import { type Epoch, silentLogger, type Uuid } from '@trunkline/kernel';
import { DEFAULT_LOG_CONFIG, type LogIdentity } from '@trunkline/broker-log';
import { compression, crc32c, nodeClock } from '@trunkline/platform';
import { batchOf, SimDisk, until } from '@trunkline/test-support';
import { LogDirectories } from './log-directories.js';

const orders: LogIdentity = { topic: 'orders', topicId: 'abcdefghijklmnopqrstuv' as Uuid, partition: 0 };
const [ONE, TWO] = ['one', 'two'] as unknown as readonly [Uuid, Uuid];

async function open(sim: SimDisk): Promise<LogDirectories> {
  const disk = sim.process();
  const found = [
    { path: '/one', id: ONE },
    { path: '/two', id: TWO },
  ];
  for (const { path } of found) await disk.makeDir(path);
  await disk.syncDir('/');
  const context = { disk, clock: nodeClock, crc32c, compression, logger: silentLogger };
  return LogDirectories.open({ ...context, found, config: {}, pace: async () => {} });
}

describe('a move between directories', () => {
  it('keeps the complete replica after a power cut at any step, whichever directory the controller knows', async () => {
    const places = new Set<string>();
    for (let step = 0, isComplete = false; !isComplete; step++) {
      const disk = new SimDisk({ seed: step });
      const before = await open(disk);
      const log = await before.openLog(orders, DEFAULT_LOG_CONFIG, ONE);
      for (const text of ['a', 'b', 'c']) log.appendAsLeader(batchOf([text]), 0 as Epoch);
      await log.flush();
      const reported = new Set([ONE]);
      before.onPlaced = (_identity, directory) => void reported.add(directory);
      disk.powerFailsAt = disk.acts + step;
      const replica = before.placed(orders)!;
      await before.moves.begin(replica, before.all[1] as (typeof before.online)[number]).catch(() => {});
      await until('it has moved, or the power has failed', async () => {
        if (disk.acts > disk.powerFailsAt) return true;
        isComplete =
          before.moves.of(replica) === undefined && !(await disk.list('/one')).some((name) => name === 'orders-0');
        return isComplete;
      });
      disk.crash();
      for (const assigned of reported) {
        const after = await open(disk);
        const kept = await after.openLog(orders, DEFAULT_LOG_CONFIG, assigned);
        expect([step, assigned, kept.endOffset]).toEqual([step, assigned, 3]);
        places.add(after.placed(orders)!.at.path);
        disk.kill();
      }
    }
    expect(places).toEqual(new Set(['/one', '/two']));
  });

  it('is completed by the next start, even if the power fails at any step of that', async () => {
    for (let step = 0, isDone = false; !isDone; step++) {
      const disk = new SimDisk({ seed: step });
      const [one, two] = (await open(disk)).online;
      const copy = await two!.logs.openFuture(orders, DEFAULT_LOG_CONFIG);
      for (const log of [await one!.logs.openLog(orders, DEFAULT_LOG_CONFIG), copy]) {
        log.appendAsLeader(batchOf(['a']), 0 as Epoch);
        await log.flush();
      }
      await one!.logs.mark(orders, 'replaced', true);
      copy.appendAsLeader(batchOf(['b']), 0 as Epoch); // The first record that only the new directory has.
      await copy.flush();
      disk.kill();
      disk.powerFailsAt = disk.acts + step;
      const start = async (): Promise<LogDirectories> => {
        const directories = await open(disk);
        expect([step, (await directories.openLog(orders, DEFAULT_LOG_CONFIG, ONE)).endOffset]).toEqual([step, 2]);
        return directories;
      };
      isDone = await start().then(
        () => disk.acts <= disk.powerFailsAt,
        () => false,
      );
      disk.crash();
      const { all } = await start();
      expect(all.map(({ logs }) => logs!.size)).toEqual([0, 1]);
    }
  });
});
