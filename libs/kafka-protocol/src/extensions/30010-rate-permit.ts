import { type RequestOf, api } from '../api.js';
import { bool, float64, int16, int32, nullable, since, string, struct } from '../schema.js';

const request = struct({
  groupId: string,
  name: string,
  count: int32,
  perMs: int32,
  /** The kernel's `LimitSpend`. If it is present, the request is for a named limit, and `count` and `perMs` are 0. */
  spend: since(1, nullable(struct({ mode: string, spendMs: float64, slackMs: float64 })), null),
});

const response = struct({
  errorCode: int16,
  errorMessage: nullable(string),
  /** The node that coordinates the group's permits, or -1 if it is unknown. */
  coordinatorId: int32,
  acquired: bool,
  /** The time until the next permit is available. */
  nextMs: int32,
});

/**
 * RatePermit (30010): acquires a permit if fewer than `count` were acquired under this name in the last `perMs`, or
 * spends from a named limit.
 */
export const RatePermit = api({ key: 30010, name: 'RatePermit', versions: [0, 1], flexibleFrom: 0, request, response });
export type RatePermitRequest = RequestOf<typeof RatePermit>;
