import { expect, it } from '@jest/globals';
import { KafkaError } from '../../error.js';
import type { Admin } from '../admin.js';
import { quorumHealth } from './quorum-health.js';

it.each([
  ['UNSUPPORTED_BROKER', 'unknown'],
  ['CLUSTER_AUTHORIZATION_FAILED', 'unknown'],
  ['TIMED_OUT', 'lost'],
] as const)('after %s, the state of the quorum is %s', async (code, state) => {
  const admin = { cluster: { describeQuorum: () => Promise.reject(new KafkaError(code, 'no description')) } };
  expect(await quorumHealth(admin as unknown as Admin, 1_000)).toEqual({ state, reason: code });
});
