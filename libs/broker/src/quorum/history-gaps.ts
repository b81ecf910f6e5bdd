import type { NodeId } from '@trunkline/kernel';
import type { MetadataRecord } from '@trunkline/broker-metadata';

// Restored or recovered metadata is older than what clients and lost nodes may have seen. Its counters therefore skip
// ahead, so that no number of the lost history is used again with another meaning.

/** Lets consumers and followers detect that a log was cut, and fences earlier leaders. */
export const EPOCH_GAP = 100_000;
/** A reused producer id would have new records dropped as duplicates. */
export const PRODUCER_ID_GAP = 2n ** 32n;

export function nextProducerIdOf(records: readonly MetadataRecord[]): bigint {
  return records.findLast((record) => record.kind === 'producer-ids')?.nextProducerId ?? 0n;
}

/** Advances the epochs of a snapshot's partitions, and skips `skippedProducerIds`. */
export function advanceEpochsAndProducerIds(
  records: readonly MetadataRecord[],
  skippedProducerIds: bigint,
): MetadataRecord[] {
  const nextProducerId = nextProducerIdOf(records) + skippedProducerIds;
  const advanced = records.flatMap((record): MetadataRecord[] => {
    if (record.kind === 'producer-ids') return [];
    if (record.kind !== 'partition') return [record];
    const { leaderEpoch, partitionEpoch } = record;
    return [{ ...record, leaderEpoch: leaderEpoch + EPOCH_GAP, partitionEpoch: partitionEpoch + EPOCH_GAP }];
  });
  return [...advanced, { kind: 'producer-ids', brokerId: -1 as NodeId, brokerEpoch: -1n, nextProducerId }];
}
