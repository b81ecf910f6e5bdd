import { describe, expect, it } from '@jest/globals';
import { utf8 } from '@trunkline/kernel';
import { START_MS, add, at, claim, replayed } from '../test/machine-helpers.js';
import { InvalidJournal, JobMachine, type JobQuery, jobOptionsOf } from './index.js';

describe('JobMachine', () => {
  it('runs the delayed jobs of a key in the order of their times', () => {
    const machine = new JobMachine();
    for (const ms of [30, 10, 20]) add(machine, { id: `after ${ms}`, key: 'k', dueAtMs: START_MS + ms });
    expect(machine.nextDeadlineInMs(at(0))).toBe(10);
    machine.advance(at(100));
    expect(claim(machine, { perKeyMax: 3 }).map(({ id }) => id)).toEqual(['after 10', 'after 20', 'after 30']);
  });

  it('keeps a key closed until the worker of its replaced job has let go', () => {
    const revoked: unknown[] = [];
    const machine = new JobMachine({ listener: { revoked: (...lease) => revoked.push(lease) } });
    add(machine, { id: 'save', key: 'k' });
    const { token } = claim(machine)[0]!;
    add(machine, { id: 'save', key: 'k', replaces: true });
    expect({ revoked, claimed: claim(machine) }).toEqual({ revoked: [['w', token]], claimed: [] });
    expect(machine.settle({ kind: 'complete', token }, at(0))).toBe(false);
    expect(claim(machine)).toMatchObject([{ id: 'save', offset: 1, token: token + 1 }]);
  });

  it('gives every eighth lease to the lower priorities in turn', () => {
    const machine = new JobMachine();
    for (const priority of [1, 2, 16]) for (let count = 0; count < 30; count++) add(machine, { priority });
    const priorities = claim(machine, { count: 24 }).map(({ offset }) => machine.at(offset)!.priority);
    expect(priorities.join(' ')).toBe('1 1 1 1 1 1 1 2 1 1 1 1 1 1 1 16 1 1 1 1 1 1 1 2');
  });

  it('does not end a lease when the wall clock steps', () => {
    const machine = new JobMachine();
    add(machine, { id: 'long' });
    claim(machine);
    machine.advance({ wallMs: START_MS + 3_600_000, monotonicMs: 999 });
    expect(machine.lookup('long')?.state).toBe('running');
    machine.advance(at(1_000));
    expect(claim(machine, {}, at(1_000))).toMatchObject([{ attempt: 1, crashes: 1 }]);
  });

  it('reports the age of the oldest job that could start', () => {
    const machine = new JobMachine();
    add(machine, { dueAtMs: START_MS + 400 });
    expect(machine.stats(at(300)).oldestWaitingMs).toBe(0);
    machine.advance(at(1_000));
    expect(machine.stats(at(1_000)).oldestWaitingMs).toBe(600);
  });

  it.each(['id', 'oldest', 'newest'] as const)('pages through all jobs in the order %s', (order) => {
    const machine = new JobMachine();
    const ids = Array.from({ length: 100 }, (_, index) => `job-${(index * 37) % 100}`);
    for (const id of ids) add(machine, { id });
    const listed: unknown[] = [];
    for (let query: JobQuery | undefined = { order, limit: 7 }; query !== undefined;) {
      const { jobs, hasMore } = machine.list(query);
      listed.push(...jobs.map(({ id }) => id));
      query = hasMore ? { order, limit: 7, after: order === 'id' ? jobs.at(-1)!.id : jobs.at(-1)!.offset } : undefined;
    }
    expect(listed).toEqual({ id: ids.toSorted(), oldest: ids, newest: ids.toReversed() }[order]);
  });

  it('keeps the remaining jobs when it returns the memory of a backlog, even during a snapshot', () => {
    const machine = new JobMachine({ isJournaled: true });
    machine.setRetention({ keepFinishedCount: 1, keepFinishedMs: 1_000 });
    for (let index = 0; index < 40_000; index++) {
      add(machine, {
        id: `job-${index}`,
        key: `k${index % 999}`,
        ...(index % 400 === 399 && { dueAtMs: 2 * START_MS }),
      });
    }
    machine.takeChanges();
    const snapshot = machine.snapshot();
    const journal = [snapshot.next().value!];
    expect(machine.purge({ states: ['waiting', 'retrying'] }, at(0))).toBe(39_900);
    journal.push(...machine.takeChanges());
    machine.advance(at(0));
    journal.push(...snapshot);
    for (const each of [machine, replayed(journal)]) {
      expect({ size: each.size, last: each.lookup('job-39999')?.state }).toEqual({ size: 101, last: 'delayed' });
      expect(each.sizeBytes).toBeLessThan(20_000);
    }
  });
});

describe('JobReplay', () => {
  function largeFlush() {
    const machine = new JobMachine({ isJournaled: true });
    add(machine, { id: 'first' });
    const before = machine.takeChanges();
    for (let index = 0; index < 10_000; index++) add(machine, { id: `job-${index}` });
    return { before, flush: machine.takeChanges() };
  }

  it('ignores a flush that lost its end, also when the journal continues', () => {
    const { before, flush } = largeFlush();
    expect(replayed([...before, ...flush]).size).toBe(10_001);
    const journal = [...before, ...flush.slice(0, -1)];
    const successor = replayed(journal);
    expect({ size: successor.size, nextOffset: successor.nextOffset }).toEqual({ size: 1, nextOffset: 1 });
    add(successor, { id: 'later' });
    expect(replayed([...journal, ...successor.takeChanges()]).size).toBe(2);
  });

  it('rejects a truncated entry, an unknown version and a missing start', () => {
    const { before, flush } = largeFlush();
    const entry = before[0]!;
    for (let length = 0; length < entry.length; length++) {
      expect(() => replayed([entry.subarray(0, length)])).toThrow(InvalidJournal);
    }
    expect(() => replayed([Uint8Array.of(3, 3)])).toThrow('unknown version 3');
    expect(() => replayed(flush.slice(1))).toThrow('lacks the first entry');
  });
});

describe('jobOptionsOf', () => {
  const read = (headers: Record<string, string>) =>
    jobOptionsOf(new Map(Object.entries(headers).map(([name, value]) => [name, utf8(value)])));

  it('reads the options', () => {
    const headers = { 'tl-job-id': 'é', 'tl-if-exists': 'replace', 'tl-not-before': '17', 'tl-priority': '16' };
    const options = { id: utf8('é'), replaces: true, follows: false, dueAtMs: 17, priority: 16, kind: 'resize' };
    expect(read({ ...headers, 'tl-kind': 'resize' })).toEqual(options);
    expect(read({ ...headers, 'tl-redrives': '1' }).replaces).toBe(false);
  });

  it.each([
    ['tl-job-id', ''],
    ['tl-job-id', 'x'.repeat(1_025)],
    ['tl-not-before', '-1'],
    ['tl-not-before', '1e3'],
    ['tl-not-before', '9'.repeat(16)],
    ['tl-priority', '0'],
    ['tl-priority', '17'],
    ['tl-if-exists', 'replace'],
  ])('ignores an unusable %s (%#)', (name, value) => {
    expect(read({ [name]: value })).toEqual({ replaces: false, follows: false });
  });
});
