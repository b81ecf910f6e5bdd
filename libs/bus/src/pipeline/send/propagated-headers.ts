import { TrunklineError } from '../../core/errors/error.js';
import { isUserHeader } from '../../core/messages/headers.js';

/** Validates the option `propagateHeaders`. Throws `MISUSE`. */
export function propagatedHeaders(names: unknown = []): readonly string[] {
  if (Array.isArray(names) && names.every((name) => typeof name === 'string' && isUserHeader(name))) return [...names];
  const expected = 'a list of header names that a send accepts, such as ["x-tenant"]';
  throw new TrunklineError('MISUSE', `propagateHeaders must be ${expected}, got ${JSON.stringify(names)}`);
}
