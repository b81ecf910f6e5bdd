import { Lifetime, type Simulator } from '../simulator.js';
import type { BrokerMachine } from './environment.js';
import { TABLE } from './table-scenario.js';

const WAIT_US_MAX = 1_000_000;
/** About the duration of a swap. */
const SWAP_US = 3_000;
/** A swap starts by removing the offset index of its first segment. */
const SWAP_START = new RegExp(`/${TABLE.name}-\\d+/\\d+\\.index$`);

/**
 * Advances time to a random moment at which a machine replaces segments of the compacted topic, which a fault at a random
 * time would rarely hit. Returns that machine, or undefined if no swap starts within a second.
 */
export async function runIntoSegmentSwap<Machine extends BrokerMachine>(
  sim: Simulator,
  machines: readonly Machine[],
): Promise<Machine | undefined> {
  const lifetime = new Lifetime();
  const reached = new Promise<Machine | undefined>((resolve) => {
    sim.schedule(WAIT_US_MAX, 'no segment swap', lifetime, () => resolve(undefined));
    for (const machine of machines) {
      machine.onDiskOperation = (act, path) => {
        if (act !== 'remove' || !SWAP_START.test(path) || machine.broker === undefined) return;
        machine.onDiskOperation = undefined;
        sim.schedule(sim.random.below(SWAP_US), 'inside a segment swap', lifetime, () => resolve(machine));
      };
    }
  });
  const found = await sim.settle('the wait for a segment swap', reached, WAIT_US_MAX);
  lifetime.end();
  for (const machine of machines) machine.onDiskOperation = undefined;
  return found;
}
