import { readdirSync, writeFileSync } from 'node:fs';
import { describe, expect, it } from '@jest/globals';
import { folder } from '@trunkline/claims';
import { Backups, EmbeddedBroker } from '@trunkline/engine-embedded';
import { itUnless } from '@trunkline/testing';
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

/** A location that stays full, whatever is deleted. */
function full(dir: string, acceptsEmptyFiles: boolean, beforeDelete = async (_key: string) => {}) {
  const store = folder(dir);
  const [put, remove] = [store.put.bind(store), store.delete.bind(store)];
  store.put = (key, bytes, ...rest) =>
    acceptsEmptyFiles && bytes.byteLength === 0
      ? put(key, bytes, ...rest)
      : Promise.reject(Object.assign(new Error('no space left on device'), { code: 'ENOSPC' }));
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

  it.each([true, false])('yields to a running backup, and then finishes (empty files: %s)', async (accepts) => {
    const { path, backups, broker, files } = await setUp();
    const prune = () => full(path('backups'), accepts).prune({ keep: 1 });
    await backups.create(afterCut(broker, () => expect(prune()).rejects.toThrow('a backup is running')));
    const plan = await backups.prune({ keep: 1, dryRun: true });
    expect(await prune()).toEqual({ ...plan, deletedIds: [1, 2, 3] });
    expect(files()).toEqual(['backup-0000000004']);
    expect(await backups.prune({ keep: 1 })).toMatchObject({ deletedChunks: 0 });
    await backups.verify();
  });

  it('keeps a backup from starting, until the lock of a killed prune has expired', async () => {
    const { path, backups, broker, files } = await setUp();
    const tryBackup = async (key: string) => {
      if (!key.startsWith('lock-')) await expect(backups.create(broker)).rejects.toThrow('a prune is running');
    };
    await full(path('backups'), true, tryBackup).prune({ keep: 1 });
    writeFileSync(path(`backups/lock-prune-${'A'.repeat(22)}.${Date.now() - 601_000}`), '');
    await backups.create(broker);
    expect(files()).toEqual(['backup-0000000003', 'backup-0000000004']);
  });

  it('stops if a backup has finished since it chose the chunks', async () => {
    const { path, backups, broker } = await setUp();
    const backUp = async (key: string) => void (key === 'backup-0000000002' && (await backups.create(broker)));
    await expect(full(path('backups'), false, backUp).prune({ keep: 1 })).rejects.toThrow('run the prune again');
    await backups.verify({ id: 4 });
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
