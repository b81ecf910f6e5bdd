import { api } from '../api.js';
import { int16, int32, int64, nullable, string, struct, tagged } from '../schema.js';

// The fields are those of the kernel's `PermitUpdate`.
const request = struct({
  groupId: string,
  holderId: string,
  sequence: int64,
  limit: int32,
  inUse: int32,
  wanted: int32,
  leaseMs: int32,
  /** Unless 0, the permits also end this long after the request's connection has closed. */
  graceMs: tagged(0, int32),
});

const response = struct({
  errorCode: int16,
  errorMessage: nullable(string),
  /** The node that coordinates the group's permits, or -1 if it is unknown. */
  coordinatorId: int32,
  granted: int32,
});

/** ConcurrencyPermits (30011): acquires, renews and releases the leased permits of a group's concurrency limit. */
export const ConcurrencyPermits = api({
  key: 30011,
  name: 'ConcurrencyPermits',
  versions: [0, 0],
  flexibleFrom: 0,
  request,
  response,
});
