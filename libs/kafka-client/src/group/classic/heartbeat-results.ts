import type { GroupHeartbeat, RequestOf } from '@trunkline/kafka-protocol';
import { KafkaError } from '../../error.js';

export type IndexedHeartbeat = RequestOf<typeof GroupHeartbeat>['members'][number];

/** One member's part of a GroupHeartbeat. */
export type MemberHeartbeat = Omit<IndexedHeartbeat, 'index'>;

export type HeartbeatResults = readonly { readonly index: number; readonly errorCode: number }[];

/** Throws PROTOCOL_VIOLATION if the member has no result. */
export function errorCodeAt(results: HeartbeatResults, index: number): number {
  const result = results[index]?.index === index ? results[index] : results.find((each) => each.index === index);
  if (result === undefined) throw new KafkaError('PROTOCOL_VIOLATION', 'the GroupHeartbeat response omits the member');
  return result.errorCode;
}
