import { describe, expect, it } from '@jest/globals';
import * as fc from 'fast-check';
import { shareOf } from './share.js';

describe('the shares of a group', () => {
  it('add up to the partition count, and differ by at most one', async () => {
    await fc.assert(
      fc.property(fc.integer({ min: 1, max: 50 }), fc.nat(200), fc.nat(2 ** 32 - 1), (members, partitions, hash) => {
        const shares = Array.from({ length: members }, (_, memberIndex) =>
          shareOf(memberIndex, members, partitions, hash),
        );
        expect(shares.reduce((sum, share) => sum + share, 0)).toBe(partitions);
        expect(Math.max(...shares) - Math.min(...shares)).toBeLessThanOrEqual(1);
      }),
    );
  });
});
