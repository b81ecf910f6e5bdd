import { ApiError } from '@trunkline/kernel';

/** The limit on topics or resources that one request may change. */
export const CHANGED_MAX = 10_000;
/** The limit on resources that one request may describe. A result costs far more than its name in the request. */
export const DESCRIBED_MAX = 20_000;

/** Throws POLICY_VIOLATION for a request that is large enough to block other clients. */
export function requireAtMost(count: number, countMax: number): void {
  if (count <= countMax) return;
  throw new ApiError('POLICY_VIOLATION', `The request has ${count} items; the limit is ${countMax} per request`);
}
