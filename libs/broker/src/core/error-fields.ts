import type { ApiError } from '@trunkline/kernel';
import { errorCode } from '@trunkline/kafka-protocol';

/** The error code and message of a response or of one of its parts. */
export function errorFields(error: ApiError | undefined): { errorCode: number; errorMessage: string | null } {
  if (error === undefined) return { errorCode: 0, errorMessage: null };
  return { errorCode: errorCode(error.code), errorMessage: error.detail === '' ? null : error.detail };
}
