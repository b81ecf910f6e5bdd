import { writeFileSync } from 'node:fs';
import { describe, expect, it, jest } from '@jest/globals';
import { folder } from '@trunkline/claims';
import { Backups, EmbeddedBroker } from '@trunkline/engine-embedded';
import { nodeClock } from '@trunkline/platform';
import { filesWith } from '@trunkline/test-support';
import { CommandLine } from '../command.js';
import { afterTest, connect, scratch } from './fixture.js';

const DAY_MS = 86_400_000;

/** Creates a backup for each age in days. Only the first one has the record `obsolete`. */
async function setUp(...ages: number[]) {
  const path = scratch();
  let ageMs = ages[0]! * DAY_MS;
  const clock = jest.spyOn(nodeClock, 'nowMs').mockImplementation(() => Date.now() - ageMs);
  afterTest(() => clock.mockRestore());
  const broker = await EmbeddedBroker.start({ dataDir: path('live'), listeners: 'PLAINTEXT://127.0.0.1:0' });
  afterTest(() => broker.close());
  const live = connect(broker.bootstrap);
  const location = path('backups');
  const backups = new Backups(folder(location));
  await Promise.all([live.create('kept'), live.create('dropped')]);
  await live.send('dropped', 'obsolete');
  for (const [index, age] of ages.entries()) {
    ageMs = age * DAY_MS;
    if (index === 1) (await live.admin.topics.delete(['dropped'])).check();
    await backups.create(broker);
  }
  ageMs = 0;
  return { location, backups };
}

describe('a prune by age', () => {
  it('deletes the older backups with their data, but keeps the newest one and those of `keep`', async () => {
    const { location, backups } = await setUp(30, 20, 10, 5);
    const kept = async (options: object) => (await backups.prune({ ...options, dryRun: true })).keptIds;
    expect(await kept({ olderThanMs: 31 * DAY_MS })).toEqual([1, 2, 3, 4]);
    expect(await kept({ olderThanMs: 14 * DAY_MS, keep: 1 })).toEqual([3, 4]);
    expect(await kept({ olderThanMs: 14 * DAY_MS, keep: 3 })).toEqual([2, 3, 4]);
    expect(await kept({ olderThanMs: 14 * DAY_MS, keep: 9 })).toEqual([1, 2, 3, 4]);
    expect(filesWith(location, 'obsolete')).toHaveLength(1);
    expect(await backups.prune({ olderThanMs: DAY_MS })).toMatchObject({ keptIds: [4], deletedIds: [1, 2, 3] });
    expect(filesWith(location, 'obsolete')).toEqual([]);
    expect(await backups.verify()).toMatchObject({ id: 4 });
  });

  it('deletes a damaged backup only if a later one is old enough', async () => {
    const { location, backups } = await setUp(30, 20, 10);
    writeFileSync(`${location}/backup-0000000001`, 'damaged');
    await expect(backups.prune({ olderThanMs: 25 * DAY_MS })).rejects.toThrow('backup 1 is damaged');
    expect(await backups.prune({ olderThanMs: 15 * DAY_MS })).toMatchObject({ keptIds: [3], deletedIds: [1, 2] });
  });

  it("keeps recent backups that precede one with a wrong clock's time", async () => {
    const { backups } = await setUp(30, 2, 900, 1);
    expect(await backups.prune({ olderThanMs: 14 * DAY_MS })).toMatchObject({ keptIds: [2, 3, 4] });
  });

  it('rejects a missing or invalid limit', async () => {
    const { backups } = await setUp(2, 1);
    await expect(backups.prune({})).rejects.toThrow('prune needs keep or olderThanMs');
    for (const olderThanMs of [-1, Number.NaN, '14d', null]) {
      await expect(backups.prune({ olderThanMs: olderThanMs as number })).rejects.toThrow('olderThanMs must be');
    }
    expect(await backups.list()).toHaveLength(2);
  });

  it('is `backup prune --older-than`', async () => {
    const { location } = await setUp(30, 10, 5);
    const cli = new CommandLine(() => ({}));
    expect(await cli.run(['backup', 'prune', location, '--yes'])).toMatchObject({
      code: 2,
      stderr: expect.stringContaining('--keep or --older-than'),
    });
    expect(await cli.values('backup', 'prune', location, '--older-than', '14d', '--yes')).toMatchObject([
      { keptIds: [2, 3], deletedIds: [1] },
    ]);
  });
});
