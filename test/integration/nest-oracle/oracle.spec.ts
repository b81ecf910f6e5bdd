import { readFileSync } from 'node:fs';
import { describe, expect, it } from '@jest/globals';
import { BINDING_INSTRUMENT } from './instrument.js';
import { RECIPES, type Setup, check, recipesFor } from './oracle.js';

describe.each<[string, Setup]>([
  ['by default', {}],
  ['with instrument', { instrument: BINDING_INSTRUMENT }],
])('a call and a job agree with a route %s', (_, setup) => {
  it.each(recipesFor(12))('$name', (recipe) => check(recipe, setup));
});

it('the reference gives the reason for each difference', () => {
  const page = readFileSync(new URL('../../../docs/reference/nest.md', import.meta.url), 'utf8');
  const reasons = RECIPES.map(({ difference }) => difference?.reason);
  expect(reasons.filter((reason) => reason !== undefined && !page.includes(reason))).toEqual([]);
});
