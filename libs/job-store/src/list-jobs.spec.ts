import { expect, it, jest } from '@jest/globals';
import { SimRandom } from '@trunkline/test-support';
import { add, at } from '../test/machine-helpers.js';
import { JobMachine, type JobQuery } from './index.js';
import { Rows } from './table/rows.js';

function listAll(machine: JobMachine, query: JobQuery): string[] {
  const { jobs, hasMore } = machine.list(query);
  const after = query.order === 'id' ? jobs.at(-1)?.id : jobs.at(-1)?.offset;
  return [...jobs.map(({ id }) => id!), ...(hasMore ? listAll(machine, { ...query, after }) : [])];
}

it('pages through many blocks in each order, while jobs change and their slots are reused', () => {
  const random = new SimRandom(1);
  const machine = new JobMachine();
  const states = new Map<string, string>();
  for (let round = 0; round < 4; round++) {
    for (let index = 0; index < 900; index++) {
      const id = round % 2 === 0 ? random.uuid() : `${round}-${1_000 + index}`;
      add(machine, { id });
      states.set(id, 'waiting');
    }
    for (const id of states.keys()) {
      if (random.chance(5 * round) && machine.change(id, 'cancel', at(0))) states.set(id, 'cancelled');
      else if (machine.change(id, 'remove', at(0))) states.delete(id);
    }
    for (const state of [undefined, 'cancelled'] as const) {
      const oldest = [...states.keys()].filter((id) => state === undefined || states.get(id) === state);
      const listed = (order: JobQuery['order']) => listAll(machine, { order, state, limit: 150 }).join();
      expect({ oldest: listed('oldest'), newest: listed('newest'), id: listed('id') }).toEqual({
        oldest: oldest.join(),
        newest: oldest.toReversed().join(),
        id: oldest.toSorted().join(),
      });
    }
  }
});

it('finds a job by the offset that a list or a lookup has returned, without scanning the queue', () => {
  const machine = new JobMachine();
  for (let index = 0; index < 30_000; index++) add(machine, index % 2 === 0 ? { id: `job-${index}` } : {});
  const scan = jest.spyOn(Rows.prototype, 'select');
  const found: unknown[] = [];
  for (let after = -1; after < 29_999; after += 1_000) {
    const { jobs } = machine.list({ order: 'oldest', limit: 1_000, after });
    found.push(...jobs.filter(({ offset }) => machine.at(offset)?.offset === offset));
  }
  const first = machine.at(machine.lookup('job-0')!.offset);
  const scans = scan.mock.calls.length;
  scan.mockRestore();
  expect({ found: found.length, first: first?.id, scans }).toEqual({ found: 30_000, first: 'job-0', scans: 0 });
  expect(machine.at(2)?.id).toBe('job-2');
});

it('does not find a listed job that was removed, also when another job has taken its slot', () => {
  const machine = new JobMachine();
  add(machine, { id: 'a' });
  const [{ offset }] = machine.list({ order: 'oldest', limit: 1 }).jobs;
  for (const change of ['cancel', 'remove'] as const) machine.change('a', change, at(0));
  expect(machine.at(offset)).toBeUndefined();
  add(machine, { id: 'b' });
  expect(machine.at(offset)).toBeUndefined();
});
