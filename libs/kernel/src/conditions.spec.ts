import { expect, it } from '@jest/globals';
import { joinConditions, withConditions } from './conditions.js';

it('lists each condition once, and counts those beyond ten', () => {
  expect(joinConditions(undefined, [undefined])).toBeUndefined();
  expect(joinConditions('a', ['b', undefined, 'a'], 'c')).toBe('a; b; c');
  expect(joinConditions(Array.from({ length: 500 }, (_, index) => `p${index}`))).toMatch(/^p0; .*; p9; and 490 more$/);
});

it('keeps the reason and the notice that a status already has', () => {
  const status = { state: 'failed', reason: 'offline', notice: 'idle' };
  expect(withConditions(status, 'stuck', 'slow')).toEqual({
    state: 'failed',
    reason: 'offline; stuck',
    notice: 'idle; slow',
  });
});

it('fails a status for a problem, unless it is closed', () => {
  expect(withConditions({ state: 'running' }, undefined, 'slow')).toEqual({ state: 'running', notice: 'slow' });
  expect(withConditions({ state: 'running' }, 'stuck')).toEqual({ state: 'failed', reason: 'stuck' });
  expect(withConditions({ state: 'closed' }, 'stuck')).toEqual({ state: 'closed' });
});
