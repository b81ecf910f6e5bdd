import { TrunklineError } from './error.js';
import { propertyOf } from './thrown-value.js';

const CAUSES_MAX = 5;

/**
 * Finds the rejection of a full server in an error or its causes. An engine reports it as `ENGINE_UNAVAILABLE` with the
 * details `{ isServerFull: true }`.
 */
export function serverFullError(reason: unknown): TrunklineError | undefined {
  for (let depth = 0, error = reason; depth <= CAUSES_MAX; depth++, error = propertyOf(error, 'cause')) {
    if (error instanceof TrunklineError && propertyOf(error.details, 'isServerFull') === true) return error;
  }
  return undefined;
}
