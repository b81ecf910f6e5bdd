import { describe, expect, it } from '@jest/globals';
import * as fc from 'fast-check';
import { GroupSimulation } from '../../test/group-simulation.js';
import { StoredGroups } from './stored-groups.js';
import { groupRecordCodec } from './group-record-codec.js';

/** The number of random runs. Set GROUP_RUNS for a longer search, and GROUP_SEED to repeat a run. */
const RUNS = Number(process.env['GROUP_RUNS'] ?? 150);
const SEED = process.env['GROUP_SEED'];

type Action = readonly [kind: string, a: number, b: number];

const action: fc.Arbitrary<Action> = fc.tuple(
  fc.oneof(
    { weight: 30, arbitrary: fc.constant('step') },
    { weight: 8, arbitrary: fc.constant('commit-append') },
    { weight: 5, arbitrary: fc.constant('pass') },
    { weight: 3, arbitrary: fc.constantFrom('hold', 'release') },
    { weight: 3, arbitrary: fc.constantFrom('crash', 'leave', 'zombie', 'zombie') },
    { weight: 1, arbitrary: fc.constantFrom('restart', 'fail-append') },
  ),
  fc.nat(11),
  fc.nat(15_000),
);

async function act(simulation: GroupSimulation, [kind, a, b]: Action): Promise<void> {
  const client = simulation.clients[a % simulation.clients.length]!;
  switch (kind) {
    case 'step':
      return simulation.step(client, b);
    case 'commit-append':
      return simulation.commitAppend();
    case 'pass':
      return simulation.advance(b);
    case 'hold':
      simulation.log.held = true;
      return;
    case 'release':
      simulation.log.held = false;
      while (simulation.log.waiting.length > 0) await simulation.commitAppend();
      return;
    case 'crash':
      return simulation.crash(client);
    case 'leave':
      return simulation.leave(client);
    case 'zombie':
      return simulation.zombie(a);
    case 'restart':
      return simulation.restart(b % 4);
    case 'fail-append':
      return simulation.failAppend();
    default:
      throw new Error(`no such action: ${kind}`);
  }
}

describe('a group under random faults', () => {
  it('never assigns a partition twice, never regresses, rejects fenced members and stabilises once faults stop', async () => {
    const progress = { assigned: 0, commits: 0 };
    await fc.assert(
      fc.property(fc.array(action, { minLength: 20, maxLength: 160 }), async (actions) => {
        const simulation = await new GroupSimulation().start();
        for (const each of actions) {
          await act(simulation, each);
          expect(simulation.violations).toEqual([]);
        }
        const isSettled = await simulation.stabilise();
        expect(simulation.violations).toEqual([]);
        expect(isSettled).toBe(true);
        expect(simulation.runtime.unanswered).toBe(0);
        await simulation.restart(0);
        simulation.invariants.committed(simulation.committed());
        const replayed = new StoredGroups();
        for (const record of simulation.log.records) replayed.replay(groupRecordCodec.decode(record)!);
        expect([...replayed.snapshot()]).toEqual([...simulation.runtime.machine.snapshot()]);
        progress.assigned += 1;
        progress.commits += simulation.committed().size;
        simulation.runtime.close();
      }),
      { numRuns: RUNS, ...(SEED === undefined ? {} : { seed: Number(SEED) }) },
    );
    expect(progress.assigned).toBeGreaterThanOrEqual(Math.min(RUNS, 1));
    expect(progress.commits).toBeGreaterThan(RUNS); // Runs without commits would prove nothing.
  }, 120_000);
});
