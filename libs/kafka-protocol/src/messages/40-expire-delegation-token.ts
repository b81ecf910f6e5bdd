import { api } from '../api.js';
import { bytes, int16, int32, int64, struct } from '../schema.js';

/**
 * ExpireDelegationToken (40): expires a delegation token.
 *
 * v2 is flexible.
 */

const request = struct({
  hmac: bytes,
  expiryTimePeriodMs: int64,
});

const response = struct({
  errorCode: int16,
  expiryTimestampMs: int64,
  throttleTimeMs: int32,
});

/** ExpireDelegationToken (40): expires a delegation token. */
export const ExpireDelegationToken = api({
  key: 40,
  name: 'ExpireDelegationToken',
  versions: [1, 2],
  flexibleFrom: 2,
  request,
  response,
});
