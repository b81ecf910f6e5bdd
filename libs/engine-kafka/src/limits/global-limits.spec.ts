import { expect, it } from '@jest/globals';
import type { Cluster } from '@trunkline/kafka-client';
import { errorCode } from '@trunkline/kafka-protocol';
import { GlobalLimits } from './global-limits.js';

/** A broker that responds to every request for a permit with this error. */
function limitsOn(error: 'INVALID_REQUEST' | 'GROUP_AUTHORIZATION_FAILED'): GlobalLimits {
  const body = { errorCode: errorCode(error), errorMessage: null, coordinatorId: 1 };
  return new GlobalLimits({ request: async () => ({ body }) } as unknown as Cluster, 0);
}

it.each([
  ['clear', 'INVALID_REQUEST', 'UNSUPPORTED', /upgrade every broker/],
  ['clear', 'GROUP_AUTHORIZATION_FAILED', 'ENGINE_REFUSED', /GROUP_AUTHORIZATION_FAILED/],
  ['try', 'INVALID_REQUEST', 'ENGINE_REFUSED', /INVALID_REQUEST/],
] as const)('rejects a %s that a broker refuses with %s as %s', async (mode, error, code, text) => {
  const spend = { group: 'trunkline.limit.crm', name: 'paid/', mode, spendMs: 0, slackMs: 0 };
  await expect(limitsOn(error).spend(spend)).rejects.toMatchObject({ code, message: expect.stringMatching(text) });
});
