import { expect, it } from '@jest/globals';
import { MemoryEngine, MemoryStore } from '@trunkline/engine-memory';
import type { Clock } from '@trunkline/kernel';
import { VirtualClock } from '@trunkline/platform';
import { seedsToRun } from './engines/redis/job-store/redis-job-model-setup.js';
import type { Environment } from './queue-limits/fleet.js';
import { brokenPromises } from './queue-limits/promises.js';

function virtualEnvironment(): Environment {
  const [clock, store] = [new VirtualClock(), new MemoryStore()];
  let offsetMs = 0;
  const serverClock: Clock = {
    nowMs: () => clock.nowMs() + offsetMs,
    monotonicMs: () => clock.monotonicMs(),
    after: (delayMs, run) => clock.after(delayMs, run),
  };
  return {
    clock,
    periodMs: 1_000,
    backlog: 100,
    engine: () => new MemoryEngine({ clock: serverClock, store }),
    pass: (ms) => clock.pass(ms),
    virtual: { stepServerClock: (ms) => void (offsetMs += ms) },
  };
}

/** One worker lost every race for a global permit, and stalled the tenants of its jobs. */
const STARVED_WORKER_SEED = 156;

it.each([...seedsToRun(40), STARVED_WORKER_SEED])(
  'keeps the promises of a random combination of limits, with seed %i',
  async (seed) => {
    expect(await brokenPromises(virtualEnvironment(), seed)).toEqual([]);
  },
  60_000,
);
