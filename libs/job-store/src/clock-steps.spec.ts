import { expect, it } from '@jest/globals';
import { add, at, claim, replayed } from '../test/machine-helpers.js';
import { JobMachine } from './job-machine.js';

/** A machine that has restarted at the time 0. At `leasedMs`, it had started one job and postponed another. */
function restartedAfter(leasedMs: number): JobMachine {
  const machine = new JobMachine({ isJournaled: true });
  machine.setTenantDefaults({ rate: { count: 1, perMs: 60_000 } }, at(leasedMs));
  for (const id of ['first', 'second']) add(machine, { id, tenant: 'a' });
  add(machine, { id: 'postponed' });
  for (const { id, token } of claim(machine, {}, at(leasedMs))) {
    if (id === 'first') machine.settle({ kind: 'complete', token }, at(leasedMs));
    else machine.settle({ kind: 'release', token, hasStarted: false, delayMs: 5_000 }, at(leasedMs));
  }
  return replayed(machine.takeChanges());
}

function claimAt(machine: JobMachine, ms: number): unknown[] {
  machine.advance(at(ms));
  return claim(machine, { leaseMs: 1e9 }, at(ms)).map(({ id }) => id);
}

it("resumes rates on a leader whose clock is behind its predecessor's", () => {
  const machine = restartedAfter(3_600_000);
  expect([0, 59_000, 60_000].map((ms) => claimAt(machine, ms))).toEqual([['postponed'], [], ['second']]);
});

it('does not take the time of an old record for a step', () => {
  const machine = restartedAfter(0);
  machine.advanceAsOf(at(-3_600_000));
  add(machine, { id: 'second', tenant: 'a', replaces: true });
  expect([0, 59_000, 60_000].map((ms) => claimAt(machine, ms))).toEqual([[], ['postponed'], ['second']]);
});
