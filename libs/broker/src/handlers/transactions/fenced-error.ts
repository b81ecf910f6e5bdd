import type { ApiError } from '@trunkline/kernel';
import { errorCode } from '@trunkline/kafka-protocol';

/** The number of an error. A version from before PRODUCER_FENCED existed (KIP-588) gets INVALID_PRODUCER_EPOCH. */
export function transactionErrorCode({ code }: ApiError, apiVersion: number, fencedSince: number): number {
  return errorCode(code === 'PRODUCER_FENCED' && apiVersion < fencedSince ? 'INVALID_PRODUCER_EPOCH' : code);
}
