import { describe, expect, it } from '@jest/globals';
import { SHARE_CONSUMER_DEFAULTS, shareConsumerSettings } from './share-options.js';

describe('share consumer options', () => {
  it('have defaults and are frozen', () => {
    const settings = shareConsumerSettings({ groupId: 'g', maxPollRecords: undefined });
    expect(settings).toEqual({ ...SHARE_CONSUMER_DEFAULTS, groupId: 'g' });
    expect(Object.isFrozen(settings)).toBe(true);
  });

  it.each([
    [{ groupId: '' }, /invalid groupId: ""; use a string of 1 to 255/],
    [{ groupId: 'g', maxPollRecords: 0 }, /invalid maxPollRecords: 0; use an integer from 1/],
    [{ groupId: 'g', fetchMaxWaitMs: 1.5 }, /invalid fetchMaxWaitMs: 1.5/],
    [{ groupId: 'g', acquireMode: 'all' as 'record_limit' }, /invalid acquireMode: "all"; use 'batch_optimized'/],
    [{ groupId: 'g', acknowledgementMode: 'auto' as 'implicit' }, /invalid acknowledgementMode: "auto"/],
    [{ groupId: 'g', memberId: 'x'.repeat(37) }, /invalid memberId: "x+"; use a string of 1 to 36/],
  ])('%j are rejected with a clear message', (options, sentence) => {
    expect(() => shareConsumerSettings(options)).toThrow(sentence);
  });
});
