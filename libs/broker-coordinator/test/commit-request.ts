import { ZERO_UUID } from '@trunkline/kernel';
import type { CommitRequest } from '../src/group/requests.js';

export interface CommitOptions {
  readonly group?: string;
  readonly partition?: number;
  readonly memberId?: string;
  readonly generation?: number;
}

export function commitRequest(offset: number, options: CommitOptions = {}): CommitRequest {
  const { group = 'g', partition = 0, memberId = '', generation = -1 } = options;
  const offsets = [
    { topic: 't', topicId: ZERO_UUID, partition, offset: BigInt(offset), leaderEpoch: -1, metadata: '' },
  ];
  const claim = { groupId: group, generation, memberId, instanceId: null };
  return { ...claim, unknownGroup: 'ILLEGAL_GENERATION', retentionMs: -1, offsets };
}
