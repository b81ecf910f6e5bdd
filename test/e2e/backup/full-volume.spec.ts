import { readdirSync, rmSync } from 'node:fs';
import { describe, expect, it } from '@jest/globals';
import { folder } from '@trunkline/claims';
import { Backups, EmbeddedBroker } from '@trunkline/engine-embedded';
import { itUnless } from '@trunkline/test-support';
import { Volume, volumesUnavailableReason } from '../cluster/volume.js';
import { afterCut, afterTest, connect, scratch } from './fixture.js';

/** Three backups, of which the first two have a topic that has since been deleted. */
async function setUp(path = scratch()) {
  const broker = await EmbeddedBroker.start({ dataDir: path('live'), listeners: 'PLAINTEXT://127.0.0.1:0' });
  afterTest(() => broker.close());
  const live = connect(broker.bootstrap);
  const backups = new Backups(folder(path('backups')));
  await Promise.all([live.create('kept'), live.create('dropped')]);
  for (const id of [1, 2, 3]) {
    await live.send('kept', `order ${id}`);
    await (id === 3 ? live.admin.topics.delete(['dropped']) : live.send('dropped', `obsolete ${id}`));
    await backups.create(broker);
  }
  const files = () => readdirSync(path('backups')).filter((name) => !name.startsWith('chunk-'));
  return { path, broker, live, backups, files, plan: await backups.prune({ keep: 1, dryRun: true }) };
}

/** A location that has no space for the lock of a prune, whatever is deleted. */
function full(dir: string, beforeDelete = async (_key: string) => {}, rejected = /^lock-/) {
  const store = folder(dir);
  const [put, remove] = [store.put.bind(store), store.delete.bind(store)];
  store.put = (key, ...rest) =>
    rejected.test(key)
      ? Promise.reject(Object.assign(new Error('no space left on device'), { code: 'ENOSPC' }))
      : put(key, ...rest);
  store.delete = (key) => beforeDelete(key).then(() => remove(key));
  return new Backups(store);
}

describe('a prune on a full volume', () => {
  itUnless(volumesUnavailableReason(), 'makes space on ext4', async () => {
    const path = scratch();
    const volume = new Volume(path('backups'), path('image'));
    afterTest(() => volume.remove());
    const { backups, broker, plan } = await setUp(path);
    volume.fill(0);
    await expect(backups.create(broker)).rejects.toThrow('ENOSPC');
    expect(await backups.prune({ keep: 1 })).toEqual(plan);
    expect(await backups.list()).toEqual([await backups.verify({ id: 3 })]);
  });

  it('keeps several backups', async () => {
    const { path, backups } = await setUp();
    expect(await full(path('backups')).prune({ keep: 2 })).toMatchObject({ keptIds: [2, 3], deletedIds: [1] });
    for (const id of [2, 3]) expect(await backups.verify({ id })).toMatchObject({ id });
  });

  it('yields to a running backup, and then finishes', async () => {
    const { path, backups, broker, files } = await setUp();
    const prune = () => full(path('backups')).prune({ keep: 1 });
    await backups.create(afterCut(broker, () => expect(prune()).rejects.toThrow('a backup is running')));
    const plan = await backups.prune({ keep: 1, dryRun: true });
    expect(await prune()).toEqual({ ...plan, deletedIds: [1, 2, 3] });
    expect(files()).toEqual(['backup-0000000004']);
    expect(await backups.prune({ keep: 1 })).toMatchObject({ deletedChunks: 0 });
    await backups.verify();
  });

  /** Leaves the chunks of an interrupted backup. The next one adopts them just before the prune deletes the first. */
  async function race(rejected?: RegExp) {
    const { path, backups, broker, live } = await setUp();
    await backups.prune({ keep: 1 });
    await live.send('kept', 'order 4');
    await backups.create(broker);
    rmSync(path('backups/backup-0000000004'));
    const backUp = async (key: string) => void (key.startsWith('chunk-') && (await backups.create(broker)));
    return { backups, prune: () => full(path('backups'), backUp, rejected).prune({ keep: 1 }) };
  }

  it('puts a chunk back if a backup ran during its deletion', async () => {
    const { backups, prune } = await race();
    const outcome = await prune().catch(String);
    expect(await backups.verify()).toMatchObject({ id: 4 });
    expect(outcome).toContain('run the prune again');
  });

  it('reports a chunk that it cannot put back', async () => {
    const { prune } = await race(/./);
    await expect(prune()).rejects.toThrow(/chunk-\w+ could not be put back.*verify/);
  });

  it('cannot make a backup succeed without one of its chunks', async () => {
    const { path, backups, broker } = await setUp();
    const store = folder(path('backups'));
    const chunks = readdirSync(path('backups')).filter((name) => name.startsWith('chunk-'));
    const target = afterCut(broker, () => Promise.all(chunks.map((key) => store.delete(key))));
    const cached = new Map(await Promise.all(chunks.map(async (key) => [key, await store.get(key, 1e6)] as const)));
    const get = store.get.bind(store);
    store.get = async (key, maxBytes) => cached.get(key) ?? (await get(key, maxBytes));
    await expect(new Backups(store).create(target)).rejects.toThrow('was deleted during the backup');
    expect(await backups.list()).toHaveLength(3);
  });
});
