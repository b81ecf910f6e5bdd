import { beforeEach, describe, expect, it } from '@jest/globals';
import { type Disk, offset } from '@trunkline/kernel';
import { crc32c } from '@trunkline/platform';
import { appendTo, LogFixture, SimDisk } from '@trunkline/test-support';
import { checkLog, DamagedLog, type FlushMode, type PartitionLog } from '../index.js';

const DIR = '/data/orders-0';
/** Each batch fills a segment. */
const RECORD = ['x'.repeat(600)];

let disk: SimDisk;

function open(flush: FlushMode = 'group-commit', on: Disk = disk.process(), clean = false): Promise<PartitionLog> {
  return new LogFixture(on).open({ flush, segmentBytesMax: 1024 }, { clean });
}

/** The simulated disk runs in microtasks, so it is idle when this resolves. */
const settled = (): Promise<void> => new Promise((resolve) => setImmediate(resolve));

async function newDisk(seed = 1): Promise<void> {
  disk = new SimDisk({ seed, jitter: 4 });
  await disk.makeDir('/data');
  await disk.syncDir('/');
}

/** Opens a log whose sealing never finishes, so that its recovery point stays behind. */
function openWithoutCheckpoints(flush?: FlushMode): Promise<PartitionLog> {
  const process = disk.process();
  const rename: Disk['rename'] = (from, to) =>
    to.endsWith('index') ? new Promise(() => {}) : process.rename(from, to);
  return open(flush, { ...process, rename });
}

async function append(log: PartitionLog, count: number): Promise<void> {
  for (let batch = 0; batch < count; batch++) appendTo(log, RECORD);
  await log.flush();
}

async function removeSegment(base: number): Promise<void> {
  const prefix = String(base).padStart(20, '0');
  expect(disk.names(DIR)).toContain(`${prefix}.log`);
  for (const name of disk.names(DIR)) if (name.startsWith(prefix)) await disk.remove(`${DIR}/${name}`);
}

async function expectMissingFrom(base: number): Promise<void> {
  const reason: unknown = await open().catch((error: unknown) => error);
  expect(reason).toBeInstanceOf(DamagedLog);
  expect((reason as Error).message).toContain(`the records of orders-0 from offset ${base} on are missing`);
}

beforeEach(() => newDisk());

describe('a vanished segment that no recovery point covers', () => {
  it.each([
    { name: 'the only one', batches: 1, base: 0 },
    { name: 'the last one', batches: 3, base: 2 },
    { name: 'one in the middle', batches: 3, base: 1 },
  ])('is damage if it is $name', async ({ batches, base }) => {
    await append(await openWithoutCheckpoints(), batches);
    disk.crash();
    await removeSegment(base);
    await expectMissingFrom(base);
    await expectMissingFrom(base);
    const { findings } = await checkLog(disk, DIR, crc32c);
    expect(findings).toContainEqual({ severity: 'error', message: expect.stringContaining(`from offset ${base} on`) });
  });

  it('is damage with flush=os, which has synced none of its records', async () => {
    const log = await openWithoutCheckpoints('os');
    await append(log, 1);
    appendTo(log, RECORD);
    await settled();
    disk.kill();
    await removeSegment(1);
    await expectMissingFrom(1);
  });

  it('is damage if it was written again after a truncation', async () => {
    const log = await open();
    await append(log, 4);
    await log.truncateTo(offset(1));
    await append(log, 1);
    disk.crash();
    await removeSegment(1);
    await expectMissingFrom(1);
  });

  it('is damage if it was written after all earlier records were deleted', async () => {
    const log = await open();
    appendTo(log, ['deleted']);
    await log.advanceStartOffset(offset(1));
    await log.checkpoint();
    await append(log, 1);
    disk.crash();
    await removeSegment(0);
    await expectMissingFrom(1);
  });

  it('is damage in a directory without markers, once that has been opened', async () => {
    await append(await openWithoutCheckpoints(), 2);
    disk.kill();
    for (const name of disk.names(DIR)) if (name.startsWith('written-')) await disk.remove(`${DIR}/${name}`);
    expect((await open()).endOffset).toBe(2);
    disk.crash();
    await removeSegment(1);
    await expectMissingFrom(1);
  });

  it('is given up by removing the files that the error names', async () => {
    await append(await openWithoutCheckpoints(), 2);
    disk.crash();
    await removeSegment(1);
    await expect(open()).rejects.toThrow('remove written-00000000000000000001');
    await disk.remove(`${DIR}/written-00000000000000000001`);
    expect((await open()).endOffset).toBe(1);
  });
});

it('leaves no marker after a checkpoint or a clean close', async () => {
  const markers = () => disk.names(DIR).filter((name) => name.startsWith('written-'));
  const log = await open();
  await append(log, 3);
  await log.checkpoint();
  expect(markers()).toEqual([]);
  await append(log, 1);
  await log.close();
  expect(markers()).toEqual([]);
  expect(disk.names(DIR)).not.toContain('partition.metadata.tmp');
});

it.each(['group-commit', 'os'] as const)(
  'finds no damage wherever the power fails during rolls, a truncation and a restart (flush=%s)',
  async (flush) => {
    let isInterrupted = true;
    for (let operations = 0; isInterrupted; operations++) {
      await newDisk(operations);
      const log = await open(flush);
      disk.powerFailsAt = disk.acts + operations;
      const work = async (): Promise<void> => {
        await append(log, 3);
        await log.truncateTo(offset(1));
        await append(log, 2);
        await log.restartAt(offset(10));
        await append(log, 1);
      };
      isInterrupted = await work().then(
        () => false,
        () => true,
      );
      disk.crash();
      await expect(open(flush)).resolves.toBeDefined();
    }
  },
);
