import { afterEach, describe, expect, it } from '@jest/globals';
import { until } from '@trunkline/test-support';
import { create, register, topicNames } from '../../test/log-fixture.js';
import { QuorumFixture } from '../../test/quorum-fixture.js';

const SEED = Number(process.env['SEED'] ?? 1);

describe('the metadata of a quorum', () => {
  let fixture: QuorumFixture;
  afterEach(() => fixture.close());

  const knows = (id: number, names: readonly string[]): Promise<unknown> =>
    until(
      `node ${id} knows ${names.join()}`,
      () => topicNames(fixture.running.get(id)!.manager).join() === names.join(),
    );

  it('is the same on all voters, and only the active controller can change it', async () => {
    fixture = new QuorumFixture(SEED);
    await fixture.startAll();
    const { manager, id } = await fixture.active();
    await register(manager, fixture.random);
    await create(manager, 'a');
    for (const each of fixture.ids) await knows(each, ['a']);
    const other = fixture.running.get(id === 1 ? 2 : 1)!.manager;
    await expect(create(other, 'b')).rejects.toMatchObject({ code: 'NOT_CONTROLLER' });
    expect(other.role).toMatchObject({ leaderId: id, isActive: false });
  });

  it('keeps acknowledged changes when the leader loses power, and the old leader follows on its return', async () => {
    fixture = new QuorumFixture(SEED + 1);
    await fixture.startAll();
    const first = await fixture.active();
    await register(first.manager, fixture.random);
    await create(first.manager, 'a');
    fixture.crash(first.id);
    const second = await fixture.active();
    expect(second.id).not.toBe(first.id);
    expect(topicNames(second.manager)).toEqual(['a']);
    await create(second.manager, 'b');
    await fixture.start(first.id);
    await knows(first.id, ['a', 'b']);
  });

  it('loses nothing when all voters lose power at once', async () => {
    fixture = new QuorumFixture(SEED + 2);
    await fixture.startAll();
    const { manager } = await fixture.active();
    await register(manager, fixture.random);
    for (const name of ['a', 'b', 'c']) await create(manager, name);
    for (const id of fixture.ids) fixture.crash(id);
    await fixture.startAll();
    await fixture.active();
    for (const id of fixture.ids) await knows(id, ['a', 'b', 'c']);
  });

  it('discards what a partitioned leader decided', async () => {
    fixture = new QuorumFixture(SEED + 3);
    await fixture.startAll();
    const first = await fixture.active();
    await register(first.manager, fixture.random);
    await create(first.manager, 'a');
    for (const id of fixture.ids) {
      fixture.cut.add(`${first.id}>${id}`);
      fixture.cut.add(`${id}>${first.id}`);
    }
    await expect(create(first.manager, 'alone')).rejects.toMatchObject({ code: 'NOT_CONTROLLER' });
    const second = await until('another leads', () => {
      for (const [id, { manager }] of fixture.running) if (id !== first.id && manager.role.isActive) return manager;
      return undefined;
    });
    await create(second, 'b');
    fixture.cut.clear();
    await knows(first.id, ['a', 'b']);
    await until('the old leader follows', () => !first.manager.role.isActive);
  });

  it('sends a snapshot to a voter that is behind the log start', async () => {
    fixture = new QuorumFixture(SEED + 4, [1, 2, 3], 600);
    await fixture.startAll();
    const { manager, id } = await fixture.active();
    await register(manager, fixture.random);
    const offline = id === 1 ? 2 : 1;
    fixture.crash(offline);
    const names = Array.from({ length: 12 }, (_, index) => `topic-${String(index).padStart(2, '0')}`);
    for (const name of names) await create(manager, name);
    await until('the log start has advanced', () => fixture.running.get(id)!.log.status.logStartOffset > 10);
    await fixture.start(offline);
    await knows(offline, names);
    fixture.crash(offline);
    await fixture.start(offline);
    await knows(offline, names);
  });

  it('rejects a snapshot that was corrupted in transit, and fetches it again', async () => {
    fixture = new QuorumFixture(SEED + 8, [1, 2, 3], 600);
    await fixture.startAll();
    const { manager, id } = await fixture.active();
    await register(manager, fixture.random);
    const offline = id === 1 ? 2 : 1;
    fixture.crash(offline);
    const names = Array.from({ length: 12 }, (_, index) => `topic-${String(index).padStart(2, '0')}`);
    for (const name of names) await create(manager, name);
    await until('the log start has advanced', () => fixture.running.get(id)!.log.status.logStartOffset > 10);
    let damaged = 0;
    fixture.inTransit = (response) => {
      if (response.api !== 'fetch-snapshot' || damaged > 0) return response;
      const unalignedRecords = Uint8Array.from(response.unalignedRecords);
      const at = Buffer.from(unalignedRecords.buffer).indexOf(names[0]!);
      if (at < 0) return response;
      damaged += 1;
      unalignedRecords[at] = 'T'.charCodeAt(0);
      return { ...response, unalignedRecords };
    };
    await fixture.start(offline);
    await knows(offline, names);
    expect(damaged).toBe(1);
  });

  it('continues if a snapshot arrives while listeners are slow and a local snapshot is due', async () => {
    fixture = new QuorumFixture(SEED + 7, [1, 2, 3], 600);
    await fixture.startAll();
    const { manager, id } = await fixture.active();
    await register(manager, fixture.random);
    const slow = id === 1 ? 2 : 1;
    const { manager: slowManager, log } = fixture.running.get(slow)!;
    let [isHeld, release] = [false, (): void => {}];
    const held = new Promise<void>((resolve) => void (release = resolve));
    await slowManager.subscribe(({ createdTopics }) => {
      if (isHeld || createdTopics.length === 0) return undefined;
      isHeld = true;
      return held;
    });
    await create(manager, 'topic-00');
    await until('the slow one is held', () => isHeld);
    for (const other of fixture.ids) fixture.cut.add(`${slow}>${other}`).add(`${other}>${slow}`);
    const names = ['topic-00'];
    const more = async (): Promise<void> => {
      for (let count = 0; count < 12; count++) {
        names.push(`topic-${String(names.length).padStart(2, '0')}`);
        await create(manager, names.at(-1)!);
      }
    };
    await more();
    fixture.cut.clear();
    await until('a snapshot arrives', () => log.status.logStartOffset > 10);
    await more();
    await until('more records follow it', () => log.bytesSinceSnapshot > 600);
    release();
    await knows(slow, names);
    expect(fixture.errors).toEqual([]);
  });

  it('repairs a voter whose log is damaged from the others', async () => {
    fixture = new QuorumFixture(SEED + 5);
    await fixture.startAll();
    const { manager, id } = await fixture.active();
    await register(manager, fixture.random);
    for (const name of ['a', 'b', 'c']) await create(manager, name);
    const corrupted = id === 1 ? 2 : 1;
    await knows(corrupted, ['a', 'b', 'c']);
    await fixture.running.get(corrupted)!.manager.close();
    fixture.crash(corrupted);
    const file = await fixture.disks
      .get(corrupted)!
      .process()
      .open('data/__cluster_metadata-0/00000000000000000000.log');
    await file.write(150, [Uint8Array.of(1, 2, 3, 4)]);
    await file.sync();
    await fixture.start(corrupted);
    await knows(corrupted, ['a', 'b', 'c']);
    await until('it may vote again', () => !fixture.running.get(corrupted)!.log.status.needsRepair);
  });

  it('works with a single voter', async () => {
    fixture = new QuorumFixture(SEED + 6, [1]);
    await fixture.startAll();
    const { manager } = await fixture.active();
    await register(manager, fixture.random);
    await create(manager, 'a');
    fixture.crash(1);
    await fixture.startAll();
    await fixture.active();
    await knows(1, ['a']);
  });
});
