/** A bug in Trunkline. It is not caught: the process, or the simulated node, exits. */
export class InvariantViolated extends Error {
  constructor(claim: string) {
    super(`invariant does not hold: ${claim}`);
    this.name = 'InvariantViolated';
  }
}

/**
 * Asserts an internal invariant, which `claim` states in words. The check also runs in production.
 *
 * For mistakes that callers or peers can make, throw an `ApiError` or a `TrunklineError` instead.
 */
export function invariant(condition: boolean, claim: string): asserts condition {
  if (!condition) throw new InvariantViolated(claim);
}
