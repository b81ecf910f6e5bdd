import { type RequestOf, api } from '../api.js';
import { bool, int16, int32, nullable, string, struct } from '../schema.js';

const request = struct({ groupId: string, name: string, count: int32, perMs: int32 });

const response = struct({
  errorCode: int16,
  errorMessage: nullable(string),
  /** The node that coordinates the group's permits, or -1 if it is unknown. */
  coordinatorId: int32,
  acquired: bool,
  /** The time until the next permit is available. */
  nextMs: int32,
});

/** RatePermit (30010): acquires a permit if fewer than `count` were acquired under this name in the last `perMs`. */
export const RatePermit = api({ key: 30010, name: 'RatePermit', versions: [0, 0], flexibleFrom: 0, request, response });
export type RatePermitRequest = RequestOf<typeof RatePermit>;
