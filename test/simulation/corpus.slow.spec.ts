import { readFileSync } from 'node:fs';
import { describe, expect, it } from '@jest/globals';
import { SIMULATIONS, SIMULATION_NAMES, type SimulationName } from './simulations.js';

interface Entry {
  readonly simulation: SimulationName;
  readonly seed: number;
  /** Default: the simulation's own step count. */
  readonly steps?: number;
  /** The test title: the behaviour that was wrong when this seed first failed. */
  readonly title: string;
}

const corpus: readonly Entry[] = JSON.parse(readFileSync(new URL('corpus.json', import.meta.url), 'utf8'));

/** These few seeds keep every simulation working. `npm run test:sim` runs many more. */
for (const simulation of SIMULATION_NAMES) {
  describe(`${simulation} simulation: regression seeds`, () => {
    for (const { seed, steps = SIMULATIONS[simulation].steps, title } of corpus.filter(
      (entry) => entry.simulation === simulation,
    )) {
      it(`${seed}: ${title}`, async () => {
        const { violations, acknowledged } = await SIMULATIONS[simulation].run({ seed, steps });
        expect(violations).toEqual([]);
        expect(acknowledged).toBeGreaterThan(0);
      }, 60_000);
    }
  });
}
