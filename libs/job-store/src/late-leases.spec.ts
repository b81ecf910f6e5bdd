import { describe, expect, it } from '@jest/globals';
import { add, at, claim, replayed } from '../test/machine-helpers.js';
import { JOB_LIMITS, JobMachine } from './index.js';

const LATE = at(1_000);
const OTHER = { worker: 'other' };

/** Jobs of one key, whose leases of one claim have expired. */
function expiredRun(...ids: string[]) {
  const machine = new JobMachine({ isJournaled: true });
  for (const id of ids) add(machine, { id, key: 'k' });
  const tokens = claim(machine, { perKeyMax: ids.length }).map(({ token }) => token);
  machine.advance(LATE);
  return { machine, tokens: tokens as [number, number] };
}

describe('an expired lease', () => {
  it('completes its job, also after a replay', () => {
    const { machine, tokens } = expiredRun('a');
    const restored = replayed(machine.takeChanges());
    expect(restored.settle({ kind: 'complete', token: tokens[0] }, LATE)).toBe(true);
    expect(restored.lookup('a')).toMatchObject({ state: 'completed', starts: 1 });
  });

  it('closes its key again, whichever job of the run is renewed first', () => {
    const { machine, tokens } = expiredRun('a', 'b');
    expect(machine.renew([tokens[1]], LATE).lost).toEqual([]);
    expect(claim(machine, OTHER, LATE)).toEqual([]);
    expect(tokens.map((token) => machine.settle({ kind: 'complete', token }, LATE))).toEqual([true, true]);
  });

  it('stays lost while an earlier job of its key runs or retries elsewhere', () => {
    const { machine, tokens } = expiredRun('a', 'b');
    const { token } = claim(machine, OTHER, LATE)[0]!;
    expect(machine.renew(tokens, LATE).lost).toEqual(tokens);
    machine.settle({ kind: 'retry', token, attempt: 2, delayMs: 50 }, LATE);
    expect(machine.renew(tokens, LATE).lost).toEqual(tokens);
  });

  it('stays lost behind a released job, although a cancelled one of its claim still has the key', () => {
    const { machine, tokens } = expiredRun('a', 'b', 'c');
    machine.renew([tokens[0]], LATE);
    machine.change('a', 'cancel', LATE);
    machine.settle({ kind: 'release', token: tokens[1], hasStarted: false }, LATE);
    expect(machine.renew(tokens.slice(2), LATE).lost).toEqual(tokens.slice(2));
  });

  it.each([1_500, 2_500, 9_000])('lets two workers finish a job that always blocks for %i ms', (blockMs) => {
    const machine = new JobMachine();
    add(machine, { id: 'slow' });
    const runs = new Map<string, { token: number; endMs: number }>();
    for (let ms = 0; ms <= 3 * blockMs; ms += 100) {
      machine.advance(at(ms));
      for (const worker of ['a', 'b']) {
        const run = runs.get(worker);
        if (run !== undefined && run.endMs > ms) continue;
        if (run?.endMs === ms) machine.settle({ kind: 'complete', token: run.token }, at(ms));
        for (const { token } of claim(machine, { worker }, at(ms))) runs.set(worker, { token, endMs: ms + blockMs });
      }
    }
    expect(machine.lookup('slow')).toMatchObject({ state: 'completed', starts: blockMs < 2_000 ? 2 : 3 });
  });

  it('takes a limited amount of memory, and none once its job has finished', () => {
    const machine = new JobMachine();
    const emptyBytes = machine.sizeBytes;
    add(machine);
    const sizes = Array.from({ length: 20 }, () => {
      claim(machine);
      machine.expireLeases(() => true, at(0));
      return machine.sizeBytes;
    });
    expect(new Set(sizes).size).toBe(JOB_LIMITS.expiredLeasesMax);
    machine.settle({ kind: 'complete', token: claim(machine)[0]!.token }, at(0));
    expect(machine.sizeBytes).toBe(emptyBytes);
  });
});
