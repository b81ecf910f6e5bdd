import type { ApiError } from '@trunkline/kernel';
import { errorCode } from '@trunkline/kafka-protocol';

/** The error code and message of one result of an admin request. */
export interface AdminError {
  readonly errorCode: number;
  readonly errorMessage: string | null;
}

/**
 * Encodes the error of a result. Versions before `throttledFrom` do not know THROTTLING_QUOTA_EXCEEDED, and get the
 * retriable REQUEST_TIMED_OUT instead.
 */
export function adminError(error: ApiError | undefined, apiVersion = Infinity, throttledFrom = 0): AdminError {
  if (error === undefined) return { errorCode: 0, errorMessage: null };
  const isThrottled = error.code === 'THROTTLING_QUOTA_EXCEEDED' && apiVersion < throttledFrom;
  return { errorCode: errorCode(isThrottled ? 'REQUEST_TIMED_OUT' : error.code), errorMessage: error.detail };
}
