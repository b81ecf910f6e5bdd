import { api } from '../api.js';
import { int16, int32, nullable, string, struct } from '../schema.js';

/**
 * UnregisterBroker (64): removes the registration of a decommissioned broker.
 */

const request = struct({
  brokerId: int32,
});

const response = struct({
  throttleTimeMs: int32,
  errorCode: int16,
  errorMessage: nullable(string),
});

/** UnregisterBroker (64): removes the registration of a decommissioned broker. */
export const UnregisterBroker = api({
  key: 64,
  name: 'UnregisterBroker',
  versions: [0, 0],
  flexibleFrom: 0,
  request,
  response,
});
