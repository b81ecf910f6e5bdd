import { expect, it } from '@jest/globals';
import type { Disk } from '@trunkline/kernel';
import { GatedDisk, ManualClock, RecordingLogger, SimDisk } from '@trunkline/test-support';
import { HangDetectingDisk } from './hang-detecting-disk.js';

const PATH = '/0.log';

async function open(inner: Disk, clock = new ManualClock()) {
  const logger = new RecordingLogger();
  const disk = new HangDetectingDisk(inner, clock, logger);
  return { clock, logger, disk, file: await disk.open(PATH) };
}

it('logs each hang once, and its end', async () => {
  const gate = new GatedDisk(new SimDisk({ seed: 1 }));
  const { clock, logger, file } = await open(gate);
  for (const count of [1, 2]) {
    gate.hold();
    const syncs = [file.sync(), file.sync()];
    clock.advance(9_000);
    expect(logger.messages('error')).toHaveLength(count - 1);
    clock.advance(60_000);
    gate.release();
    await Promise.all(syncs);
    clock.advance(1_000);
  }
  const hang = `a write or sync of ${PATH} has not returned for 10 s; check the disk`;
  expect({ errors: logger.messages('error'), infos: logger.messages('info'), timers: clock.pending }).toEqual({
    errors: [hang, hang],
    infos: ['the disk responds again', 'the disk responds again'],
    timers: 0,
  });
});

it('logs nothing for a disk that is always busy, and leaves no timer after it is closed', async () => {
  const gate = new GatedDisk(new SimDisk({ seed: 1 }));
  const { clock, logger, disk, file } = await open(gate);
  gate.hold();
  for (let count = 0; count < 10; count++) {
    const sync = file.sync();
    clock.advance(8_000);
    gate.step();
    await sync;
  }
  disk.close();
  expect({ errors: logger.messages('error'), timers: clock.pending }).toEqual({ errors: [], timers: 0 });
});

it('logs a synchronous write that has blocked the process', async () => {
  const clock = new ManualClock();
  const inner = new GatedDisk(new SimDisk({ seed: 1 }));
  const stalling = { ...(await inner.open(PATH)), writeNow: (at: number) => clock.advance(at === 0 ? 9_000 : 12_000) };
  inner.open = async () => stalling;
  const { logger, file } = await open(inner, clock);
  for (const at of [0, 1]) file.writeNow(at, []);
  expect(logger.messages('error')).toEqual([`a write of ${PATH} blocked the broker for 12 s; check the disk`]);
});
