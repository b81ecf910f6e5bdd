import { expect, it } from '@jest/globals';
import { STEP_LENGTH, sortInSteps } from './steps.js';

it('sorts in several steps', () => {
  const values = Float64Array.from({ length: 2 * STEP_LENGTH + 7 }, (_, at) => (at * 7_919) % 10_007);
  const expected = values.toSorted().join();
  expect([...sortInSteps(values, (a, b) => a - b)].length).toBeGreaterThan(3);
  expect(values.join()).toBe(expected);
});
