import { describe, expect, it } from '@jest/globals';
import { type GroupOptions, groupSettings } from './group-options.js';
import { anchored } from './group-topics.js';
import { rangeAssignor } from './assignors/range-assignor.js';

const GOOD: GroupOptions = { groupId: 'mail', topics: ['a'] };

describe('group options', () => {
  it('have defaults', () => {
    expect(groupSettings(GOOD)).toMatchObject({ protocol: 'classic', sessionTimeoutMs: 45_000, heartbeatMs: 3_000 });
  });

  it('fit three heartbeats into a short session', () => {
    expect(groupSettings({ ...GOOD, sessionTimeoutMs: 6_000 }).heartbeatMs).toBe(2_000);
  });

  it('cap revokeTimeoutMs at rebalanceTimeoutMs only if other members wait for it', () => {
    const slow: GroupOptions = { ...GOOD, revokeTimeoutMs: 90_000, rebalanceTimeoutMs: 20_000 };
    expect(groupSettings(slow).revokeTimeoutMs).toBe(90_000);
    expect(groupSettings({ ...slow, assignors: [rangeAssignor] }).revokeTimeoutMs).toBe(20_000);
    expect(groupSettings({ ...slow, protocol: 'consumer' }).revokeTimeoutMs).toBe(20_000);
  });

  it.each<[string, GroupOptions, string]>([
    ['an empty group ID', { ...GOOD, groupId: '' }, 'invalid groupId: ""; use a non-empty string'],
    ['no topics', { groupId: 'mail' }, 'at least one topic or a pattern, but not both'],
    ['both topics and a pattern', { ...GOOD, pattern: '.*' }, 'not both'],
    ['an invalid pattern', { groupId: 'mail', pattern: '(' }, 'a valid JavaScript regular expression'],
    ['a pattern with flags', { groupId: 'mail', pattern: /a/i }, 'without flags'],
    ['a timeout that is not a number', { ...GOOD, sessionTimeoutMs: Number.NaN }, 'invalid sessionTimeoutMs: null'],
    [
      'a heartbeat too slow for the session',
      { ...GOOD, heartbeatMs: 20_000 },
      'at most a third of sessionTimeoutMs (45000)',
    ],
    ['no assignor', { ...GOOD, assignors: [] }, 'at least one'],
    ['a duplicate assignor', { ...GOOD, assignors: [rangeAssignor, rangeAssignor] }, 'unique names'],
  ])('reject %s with a clear message', (_what, options, message) => {
    expect(() => groupSettings(options)).toThrow(message);
  });

  it('match patterns against the full topic name', () => {
    expect(anchored('or.ers').test('orders')).toBe(true);
    expect(anchored('or.ers').test('orders2')).toBe(false);
    expect(anchored(/a|b/).test('bb')).toBe(false);
  });
});
