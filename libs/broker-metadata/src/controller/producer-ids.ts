import { ApiError, type Decision, type NodeId, type ReplicatedState } from '@trunkline/kernel';
import type { MetadataRecord } from '../records.js';

/** Producer ids are allocated in blocks, so that not every producer needs a metadata record. */
export const PRODUCER_ID_BLOCK_SIZE = 1000n;

/** Producer ids from `first` up to, not including, `first + size`. */
export interface ProducerIdBlock {
  readonly first: bigint;
  readonly size: bigint;
}

/** Tracks the allocated producer ids. No id is allocated twice, even across crashes. */
export class ProducerIds implements ReplicatedState<MetadataRecord> {
  #next = 0n;

  replay(record: MetadataRecord): void {
    if (record.kind === 'producer-ids') this.#next = record.nextProducerId;
  }

  /** Allocates a block to a broker. The rest of a crashed broker's block is never used; int64 has enough ids. */
  allocate(brokerId: NodeId, brokerEpoch: bigint): Decision<MetadataRecord, ProducerIdBlock> {
    const nextProducerId = this.#next + PRODUCER_ID_BLOCK_SIZE;
    if (nextProducerId >= 1n << 63n) throw new ApiError('UNKNOWN_SERVER_ERROR', 'All producer ids have been allocated');
    return {
      records: [{ kind: 'producer-ids', brokerId, brokerEpoch, nextProducerId }],
      response: { first: this.#next, size: PRODUCER_ID_BLOCK_SIZE },
    };
  }
}
