import { expect, it } from '@jest/globals';
import { SimRandom } from '@trunkline/testing';
import { add, at } from '../test/machine-helpers.js';
import { JobMachine, type JobQuery } from './index.js';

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
