import { ApiError } from '@trunkline/kernel';
import { isErrorName } from '@trunkline/kafka-protocol';

/**
 * Returns the failure of one partition as an error for its part of the response, while the other partitions continue.
 * Anything that is not a Kafka error is an internal error, and is rethrown for the router to report.
 */
export function partitionError(reason: unknown): ApiError {
  if (reason instanceof ApiError && isErrorName(reason.code)) return reason;
  throw reason;
}
