import { SimNetwork } from '@trunkline/test-support';
import { Lifetime, type Simulator } from '../simulator.js';

const LATENCIES_US = [
  { usual: 300, slow: 20_000, slowPercent: 2 },
  { usual: 2_000, slow: 100_000, slowPercent: 4 },
];

/** Creates the network of a cluster. By default, one in four is slow. */
export function createNetwork(sim: Simulator, latencyUs = LATENCIES_US[sim.random.chance(25) ? 1 : 0]!): SimNetwork {
  const { random } = sim;
  const lifetime = new Lifetime();
  const after = (delayUs: number, label: string, run: () => void) => {
    const event = sim.schedule(delayUs, label, lifetime, run);
    return { cancel: () => void (event.cancelled = true) };
  };
  return new SimNetwork({ random, after, latencyUs });
}
