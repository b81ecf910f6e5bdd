import { existsSync, readFileSync } from 'node:fs';
import { describe, expect, it } from '@jest/globals';
import { SIMULATION_NAMES } from './simulations.js';
import { MUTANTS } from './mutants/index.mjs';
import { SIMULATION_NAMES as KNOWN } from './runner/simulation-names.mjs';
import { plant } from './runner/plant.mjs';

/** Fails as soon as a line that a mutant replaces is changed, instead of at the next full run of the mutants. */
describe('mutants', () => {
  it('have unique names, and name an existing simulation or spec that detects them', () => {
    expect(KNOWN).toEqual(SIMULATION_NAMES);
    expect(new Set(MUTANTS.map(({ name }) => name)).size).toBe(MUTANTS.length);
    expect(MUTANTS.filter(({ foundBy }) => !KNOWN.includes(foundBy) && !existsSync(foundBy))).toEqual([]);
  });

  for (const { name, changes } of MUTANTS) {
    it(`match the source text: ${name}`, () => {
      expect(changes.length).toBeGreaterThan(0);
      for (const file of new Set(changes.map((change) => change.file))) {
        const own = changes.filter((change) => change.file === file);
        const text = readFileSync(file, 'utf8');
        expect(plant(text, file, own)).not.toBe(text);
      }
    });
  }
});
