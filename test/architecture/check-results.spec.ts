import { expect, it } from '@jest/globals';
import { outcomeOf, summarize } from '../../scripts/checks/results.mjs';

it.each([
  ['formatted', undefined, { passed: 1, failed: 0, failures: [] }],
  ['a.ts: error', 'exited with 1', { passed: 0, failed: 1, failures: ['a.ts: error', 'exited with 1'] }],
  ['1 passed, 1 failed\n\u001B[1m7 passed, 0 failed, 2 skipped', undefined, { passed: 7, failed: 0 }],
  ['7 passed, 0 failed', 'timed out', { passed: 7, failed: 1 }],
  ['left out: b\nfailed: c\n5 passed, 2 failed', undefined, { failed: 2, failures: ['c'], leftOut: ['b'] }],
])('reads the output %j of a part with the error %s', (output, error, expected) => {
  expect(outcomeOf(output, error)).toMatchObject(expected);
});

it('a summary ends with the failures and the counts', () => {
  const results = [
    { name: 'unit', seconds: 3, commit: 'abc', ...outcomeOf('failed: a spec\n5 passed, 1 failed') },
    { name: 'lint', seconds: 4, commit: 'abc', ...outcomeOf('') },
  ];
  expect(summarize(results, ['fuzz'])).toMatch(/=== what failed\nunit: a spec\n\ntotal: 7 s\n6 passed, 1 failed$/);
});
