import { ApiError } from '@trunkline/kernel';

/**
 * A log contains data that cannot have been written that way, or lacks data that was durable. The log does not open,
 * and nothing is truncated. If other replicas exist, the caller can replicate it again from them.
 */
export class DamagedLog extends ApiError<'KAFKA_STORAGE_ERROR'> {
  /** `advice` tells an operator how to repair the log when no other replica can replace it. */
  constructor(
    readonly damage: string,
    advice?: string,
  ) {
    super('KAFKA_STORAGE_ERROR', advice === undefined ? damage : `${damage}. ${advice}`);
  }
}
