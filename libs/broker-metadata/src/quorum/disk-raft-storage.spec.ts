import { describe, expect, it } from '@jest/globals';
import { epoch, offset, silentLogger } from '@trunkline/kernel';
import { crc32c } from '@trunkline/platform';
import { INITIAL_HARD_STATE } from '@trunkline/broker-raft';
import { buildBatch } from '@trunkline/kafka-records';
import { ManualClock, SimDisk } from '@trunkline/test-support';
import { logName } from '../storage/metadata-files.js';
import { DiskRaftStorage } from './disk-raft-storage.js';

describe('a log whose end was torn', () => {
  it('is reported as torn at every start, until it has grown again', async () => {
    const disk = new SimDisk({ seed: 1 });
    const seen: string[] = [];
    const start = async (appends: boolean): Promise<void> => {
      const storage = new DiskRaftStorage({
        disk,
        dir: '/log',
        clock: new ManualClock(),
        crc32c,
        logger: silentLogger,
        canRepair: true,
        inspect: async ({ endOffset, wasTorn }) => void seen.push(`${endOffset} ${wasTorn ? 'torn' : 'intact'}`),
      });
      const { log } = await storage.open();
      await storage.writeHardState({ ...INITIAL_HARD_STATE, epoch: epoch(1) });
      const bytes = buildBatch([{ value: new Uint8Array(10) }], { crc32c });
      if (appends) await storage.append([{ baseOffset: log.endOffset, count: 1, epoch: epoch(1), bytes }]);
      await storage.close();
    };
    await start(true);
    await start(true);
    const file = await disk.open(`/log/${logName(0)}`);
    await file.truncate((await file.size()) - 1);
    for (const appends of [false, true, false]) await start(appends);
    expect(seen).toEqual(['1 intact', '1 torn', '1 torn', '2 intact']);
  });
});

describe('a batch that is read back from the disk', () => {
  it('is verified before it is applied or sent to a follower', async () => {
    const disk = new SimDisk({ seed: 1 });
    const context = { disk, dir: '/log', clock: new ManualClock(), crc32c, logger: silentLogger };
    const storage = new DiskRaftStorage({ ...context, canRepair: true });
    await storage.open();
    // Only the newest 8 MiB stay in memory.
    for (const [at, size] of [10, 8 << 20].entries()) {
      const bytes = buildBatch([{ value: new Uint8Array(size) }], { crc32c });
      await storage.append([{ baseOffset: offset(at), count: 1, epoch: epoch(1), bytes }]);
    }
    const readFirst = () => storage.read(offset(0), offset(1), 1000);
    expect(await readFirst()).toHaveLength(1);
    for (const byte of [7, 11, 15, 70]) {
      disk.flip(`/log/${logName(0)}`, byte, 1);
      await expect(readFirst()).rejects.toThrow(`/log/${logName(0)} is damaged at byte 0`);
      disk.flip(`/log/${logName(0)}`, byte, 1);
    }
    await storage.close();
  });
});
