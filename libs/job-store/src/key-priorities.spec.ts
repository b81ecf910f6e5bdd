import { describe, expect, it } from '@jest/globals';
import { add, at, claim, replayed } from '../test/machine-helpers.js';
import { JOB_LIMITS, JobMachine } from './index.js';

/** Claims and completes until nothing is left, and returns the ids of each claim. */
function drain(machine: JobMachine, demand = {}) {
  const claims: string[] = [];
  for (let leases = claim(machine, demand); leases.length > 0; leases = claim(machine, demand)) {
    claims.push(leases.map(({ id }) => id).join(' '));
    for (const { token } of leases) machine.settle({ kind: 'complete', token }, at(0));
  }
  return claims;
}

describe('a key with several priorities', () => {
  it('lets an urgent job overtake the waiting jobs but not the running one, also after a replay', () => {
    const before = new JobMachine({ isJournaled: true });
    for (const id of ['running', 'waiting']) add(before, { id, key: 'k' });
    const { token } = claim(before)[0]!;
    add(before, { id: 'urgent', key: 'k', priority: 1 });
    add(before, { id: 'other tenant', key: 'k', priority: 1, tenant: 't' });
    for (const machine of [replayed(before.takeChanges()), replayed(before.snapshot()), before]) {
      expect(drain(machine)).toEqual(['other tenant']);
      machine.settle({ kind: 'complete', token }, at(0));
      expect(drain(machine)).toEqual(['urgent', 'waiting']);
    }
  });

  it('starts a job whose key is closed whenever the rotation reaches its priority', () => {
    const machine = new JobMachine();
    add(machine, { id: 'normal', key: 'k' });
    for (let count = 0; count < 50; count++) add(machine, { key: 'k', priority: 1 });
    for (let count = 0; count < 400; count++) add(machine, { priority: 2 });
    for (let count = 0; count < 50; count++) add(machine, { priority: 3 });
    const claims = drain(machine, { count: JOB_LIMITS.lowerPriorityEvery });
    expect(claims.findIndex((ids) => ids.includes('normal'))).toBe(JOB_LIMITS.keyOvertakesMax);
  });

  it('keeps the order of an urgent job that an earlier format stored', () => {
    const earlier = new JobMachine({ isJournaled: true });
    add(earlier, { id: 'old', key: 'k', priority: 1 });
    const trailerBytes = 10;
    const machine = replayed(earlier.takeChanges().map((entry) => entry.subarray(0, -trailerBytes)));
    add(machine, { id: 'new', key: 'k', priority: 1 });
    expect(drain(machine, { perKeyMax: 2 })).toEqual(['old', 'new']);
  });
});
