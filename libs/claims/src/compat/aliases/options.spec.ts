import { expect, it } from '@jest/globals';
import { nodeClock } from '@trunkline/platform';
import { type PayloadStore, claimCheck } from '../../index.js';

const store: PayloadStore = {
  put: async () => {},
  get: async () => undefined,
  delete: async () => {},
  list: async () => [],
};

it('reads overBytes, bytesMax and keepMs', async () => {
  const clock = { ...nodeClock, nowMs: () => 1_000_000_000_000 };
  const claims = claimCheck({ store, clock, overBytes: 2, bytesMax: 4, keepMs: 7 });
  expect(claims.overBytes).toBe(2);
  expect((await claims.put(new Uint8Array(4))).key).toMatch(/^1000000000007-/);
  await expect(claims.put(new Uint8Array(5))).rejects.toThrow('over the limit of 4');
});

it('names an invalid option as the user spelled it', () => {
  expect(() => claimCheck({ store, keepMs: 0 })).toThrow('keepMs must be an integer');
});
