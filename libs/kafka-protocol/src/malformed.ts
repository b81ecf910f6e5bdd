import { ApiError } from '@trunkline/kernel';

/**
 * The error code for bytes or values that do not match their schema. Kafka has none: a broker closes the connection.
 */
export const MALFORMED = 'MALFORMED';

/** Creates a MALFORMED error. The message must not contain payload data. */
export function malformed(detail: string): ApiError {
  return new ApiError(MALFORMED, detail);
}
