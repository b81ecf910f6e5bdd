import { describe, expect, it } from '@jest/globals';
import { utf8 } from '@trunkline/kernel';
import { START_MS, add, at, claim, replayed } from '../test/machine-helpers.js';
import { INTERNAL_ID_PREFIX, JOB_LIMITS, JobMachine, type TenantChange } from './index.js';

const lengthOf = (entries: Uint8Array[]) => entries.reduce((sum, { length }) => sum + length, 0);

describe('admissions', () => {
  it('remembers the latest discards, also after a replay', () => {
    const machine = new JobMachine({ isJournaled: true });
    const journal: Uint8Array[] = [];
    const count = 2 * JOB_LIMITS.discardedMax + 10;
    for (let offset = 0; offset < count; offset++) {
      add(machine, { maxWaiting: 0 });
      if (offset % 30_000 === 0) journal.push(...machine.takeChanges());
    }
    add(machine);
    journal.push(...machine.takeChanges());
    const oldest = count - JOB_LIMITS.discardedMax;
    for (const each of [machine, replayed(journal), replayed(machine.snapshot())]) {
      const admissions = [oldest - 1, oldest, count - 1, count].map((offset) => each.admission(offset));
      expect(admissions).toEqual(['unknown', 'full', 'full', 'added']);
    }
  });
});

describe('tenants', () => {
  it.each<[string, TenantChange]>([
    ['', {}],
    ['é'.repeat(129), {}],
    ['\ud800', {}],
    ['a', { weight: 0 }],
    ['a', { weight: 1_001 }],
    ['a', { concurrency: 1.5 }],
    ['a', { rate: { count: 0, perMs: 1 } }],
    ['a', { holdMs: NaN }],
  ])('rejects an invalid name or change (%#)', (name, change) => {
    expect(() => new JobMachine().changeTenant(name, change, at(0))).toThrow(RangeError);
  });

  it('limits the tenants with settings, and frees them when their holds end', () => {
    const machine = new JobMachine();
    const empty = machine.sizeBytes;
    for (let index = 0; index < JOB_LIMITS.tenantSettingsMax; index++) {
      machine.changeTenant(`t${index}`, { holdMs: 10 }, at(0));
    }
    expect(['new', 't7'].map((name) => machine.changeTenant(name, { holdMs: 20 }, at(0)))).toEqual([false, true]);
    expect(machine.listTenants({ limit: 2, after: 't99997' }).items.map(({ name }) => name)).toEqual([
      't99998',
      't99999',
    ]);
    expect(machine.sizeBytes).toBeGreaterThan(10_000_000);
    while (machine.nextDeadlineInMs(at(20)) === 0) machine.advance(at(20));
    expect(machine.sizeBytes).toBe(empty);
  });

  it('keeps the wait for a rate when the table shrinks', () => {
    const machine = new JobMachine();
    machine.setTenantDefaults({ rate: { count: 1, perMs: 1_050 } }, at(0));
    for (let count = 0; count < 40_000; count++) add(machine, { tenant: 'a' });
    machine.settle({ kind: 'complete', token: claim(machine)[0]!.token }, at(0));
    machine.purge({ states: ['delayed', 'waiting', 'retrying'] }, at(0));
    machine.advance(at(0));
    add(machine, { tenant: 'a' });
    expect([claim(machine, {}, at(999)).length, claim(machine, {}, at(1_000)).length]).toEqual([0, 1]);
  });
});

describe('sets', () => {
  it('forgets the sets that have been idle longest', () => {
    const machine = new JobMachine();
    add(machine, { set: 'busy' });
    for (let index = 0; index <= JOB_LIMITS.idleSetsMax; index++) machine.cancelSet(`s${index}`, at(index));
    machine.advance(at(JOB_LIMITS.idleSetsMax));
    expect(['busy', 's0', 's1'].map((name) => machine.set(name)?.name)).toEqual(['busy', undefined, 's1']);
  });

  it('cancels members in slices, and ends the set with the last one', () => {
    const machine = new JobMachine();
    for (let count = 0; count < 5; count++) add(machine, { set: 's' });
    add(machine, { id: `${INTERNAL_ID_PREFIX}s`, set: 's' });
    const slice = () => [machine.cancelSet('s', at(0), 3), machine.hasAvailable([], true)];
    expect([slice(), slice()]).toEqual([
      [3, false],
      [2, true],
    ]);
  });
});

describe('checkpoints and output', () => {
  function running() {
    const machine = new JobMachine({ isJournaled: true });
    add(machine, { id: 'a' });
    return { machine, token: claim(machine)[0]!.token };
  }

  it('journals only what is new, and counts it in the size until the job is removed', () => {
    const { machine, token } = running();
    const item = { value: new Uint8Array(10_000), bytes: 10_000 };
    machine.checkpoint(token, 'x'.repeat(60_000));
    for (let index = 0; index < 100; index++) machine.emit(token, index, [item]);
    machine.takeChanges();
    machine.emit(token, 100, [item]);
    machine.progress(token, '1');
    expect(lengthOf(machine.takeChanges())).toBeLessThan(10_300);
    expect(machine.sizeBytes).toBeGreaterThan(1_070_000);
    expect(replayed(machine.snapshot()).sizeBytes).toBe(machine.sizeBytes);
    machine.settle({ kind: 'complete', token }, at(0));
    machine.clean({ state: 'completed', olderThanMs: 0 }, at(0));
    expect(machine.sizeBytes).toBe(new JobMachine().sizeBytes);
  });

  it.each([false, true])('restores output that changes between the steps of a snapshot (removed: %s)', (isRemoved) => {
    const { machine, token } = running();
    let index = 0;
    const emit = () => machine.emit(token, index, [{ value: new Uint8Array(100_000).fill(index++), bytes: 100_000 }]);
    while (index < 7) emit();
    machine.takeChanges();
    const journal: Uint8Array[] = [];
    for (const entry of machine.snapshot()) {
      journal.push(entry);
      emit();
      if (isRemoved) add(machine, { id: 'a', replaces: true });
    }
    const restored = replayed([...journal, ...machine.takeChanges()]);
    const firstBytes = restored.report('a')!.outputs.map(({ value }) => (value as Uint8Array)[0]);
    expect(firstBytes).toEqual(isRemoved ? [] : Array.from({ length: index }, (_, each) => each));
    expect(restored.sizeBytes).toBe(machine.sizeBytes);
  });

  it('stores nothing beyond the limits', () => {
    const { machine, token } = running();
    const handles = (length: number, bytes: number) => Array.from({ length }, (_, value) => ({ value, bytes }));
    const { outputItemsMax, outputItemBytesMax, outputBytesMax, checkpointBytesMax } = JOB_LIMITS;
    expect(machine.checkpoint(token, 'é'.repeat(checkpointBytesMax / 2 + 1))).toBe(false);
    expect(machine.emit(token, 0, handles(outputBytesMax / outputItemBytesMax + 1, outputItemBytesMax)).admission).toBe(
      'full',
    );
    expect(machine.emit(token, 0, handles(outputItemsMax, 1)).admission).toBe('stored');
    expect(machine.emit(token, outputItemsMax, handles(1, 1)).admission).toBe('full');
    expect(machine.emit(token, outputItemsMax - 1, handles(1, 1))).toEqual({ admission: 'stored', keptCount: 0 });
  });
});

describe('updates', () => {
  it('reports a gap once the ring has passed a cursor, and continues at the oldest update', () => {
    const machine = new JobMachine();
    const { cursor } = machine.updates(undefined, at(0));
    for (let index = 0; index < JOB_LIMITS.changesMax; index++) add(machine, { id: `j${index}` });
    expect(machine.updates(cursor, at(0)).hasGap).toBe(false);
    add(machine, { id: 'last' });
    const { hasGap, updates } = machine.updates(cursor, at(0));
    expect([hasGap, updates[0]!.id, updates.length]).toEqual([true, 'j1', JOB_LIMITS.pageSizeMax]);
  });

  it('records during a wait of any length, and stops when updates are no longer requested', () => {
    const machine = new JobMachine();
    const { cursor } = machine.updates(undefined, at(0));
    let notified = 0;
    machine.watchUpdates(() => (notified += 1));
    machine.advance(at(3_600_000));
    for (const id of ['a', 'b'])
      machine.add(
        { offset: machine.nextOffset, bytes: 0, timestampMs: START_MS, key: null, id: utf8(id) },
        at(3_600_000),
      );
    const page = machine.updates(cursor, at(3_600_000));
    expect([notified, page.hasGap, page.updates.length]).toEqual([1, false, 2]);
    const later = at(3_600_000 + JOB_LIMITS.changesLingerMs);
    machine.advance(later);
    expect(machine.updates(page.cursor, later)).toMatchObject({ hasGap: true, updates: [] });
  });
});
