import { expect, it } from '@jest/globals';
import { seeds } from '../check-seed.js';
import { checkSeed, runProgram } from './check-seed.js';
import { programOf } from './program.js';

it.each(seeds(40))('system %i handles each event once, and comes to rest', checkSeed, 120_000);

it('a system takes the same course each time', async () => {
  for (const program of await Promise.all([1, 2].map(programOf)))
    expect(await runProgram(program)).toEqual(await runProgram(program));
});
