import type { ClientObserver } from '../observer.js';
import type { ShareBuffer } from './share-buffer.js';
import type { AcknowledgeResult } from './share-record.js';
import type { ShareFetchResponse } from './share-sessions.js';

/** Notifies the observer of acquired records. Invalid ranges count as zero here; the sessions reject them. */
export function notifyAcquired(
  observer: ClientObserver,
  group: string,
  { responses }: ShareFetchResponse,
  buffer: ShareBuffer,
): void {
  if (observer.recordsAcquired === undefined) return;
  for (const { topicId, partitions } of responses) {
    for (const { partitionIndex, acquiredRecords } of partitions) {
      const partition = buffer.known(topicId, partitionIndex);
      if (partition === undefined) continue;
      let records = 0;
      for (const { firstOffset, lastOffset } of acquiredRecords) {
        if (lastOffset >= firstOffset) records += Number(lastOffset - firstOffset) + 1;
      }
      if (records > 0) observer.recordsAcquired(group, partition.topic, partitionIndex, records);
    }
  }
}

/** Notifies the observer of acknowledgement results. */
export function notifyAcknowledged(
  observer: ClientObserver,
  group: string,
  results: readonly AcknowledgeResult[],
): void {
  if (observer.recordsAcknowledged === undefined) return;
  for (const { topic, partition, ranges, error } of results) {
    const records = ranges.reduce((sum, { firstOffset, lastOffset }) => sum + lastOffset - firstOffset + 1, 0);
    observer.recordsAcknowledged(group, topic, partition, records, error);
  }
}
