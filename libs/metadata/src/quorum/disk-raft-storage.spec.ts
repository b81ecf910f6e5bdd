import { describe, expect, it } from '@jest/globals';
import { epoch, silentLogger } from '@trunkline/kernel';
import { crc32c } from '@trunkline/platform';
import { INITIAL_HARD_STATE } from '@trunkline/raft';
import { buildBatch } from '@trunkline/records';
import { ManualClock, SimDisk } from '@trunkline/testing';
import { logName } from '../metadata-files.js';
import { DiskRaftStorage } from './disk-raft-storage.js';

describe('a log whose end was torn', () => {
  it('says so at every start, until it has grown again', async () => {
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
        inspect: async ({ endOffset, wasTorn }) => void seen.push(`${endOffset} ${wasTorn ? 'torn' : 'whole'}`),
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
    expect(seen).toEqual(['1 whole', '1 torn', '1 torn', '2 whole']);
  });
});
