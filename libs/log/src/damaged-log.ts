import { ApiError } from '@trunkline/kernel';

/**
 * A log holds what cannot have been written so, or lacks what was on disk: it does not open, and nothing of it is cut away
 * (C57, C70). Whoever has other replicas may copy it anew from them.
 */
export class DamagedLog extends ApiError<'KAFKA_STORAGE_ERROR'> {
  /** `advice`: for where no replica is made anew. */
  constructor(
    readonly damage: string,
    advice?: string,
  ) {
    super('KAFKA_STORAGE_ERROR', advice === undefined ? damage : `${damage}. ${advice}`);
  }
}
