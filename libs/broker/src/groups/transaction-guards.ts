import type { ShardMarker, ShardProducer } from '@trunkline/coordinator';

/** Watches for the end of a producer's transaction, from before its verification until its offsets are written. */
export interface TransactionGuard {
  /** Whether a marker that may belong to the transaction has arrived. */
  readonly hasEnded: () => boolean;
  readonly release: () => void;
}

interface Watch {
  readonly partitionIndex: number;
  readonly producerEpoch: number;
  hasEnded: boolean;
}

/**
 * Closes the race between the verification of a transactional offset commit and the transaction's marker (KIP-890). An
 * offset that was written after the marker would stay pending indefinitely, and block the group's consumers.
 */
export class TransactionGuards {
  readonly #watches = new Map<bigint, Set<Watch>>();

  open(partitionIndex: number, { producerId, producerEpoch }: ShardProducer): TransactionGuard {
    const watch: Watch = { partitionIndex, producerEpoch, hasEnded: false };
    const watches = this.#watches.get(producerId) ?? new Set();
    this.#watches.set(producerId, watches.add(watch));
    return {
      hasEnded: () => watch.hasEnded,
      release: () => {
        if (watches.delete(watch) && watches.size === 0) this.#watches.delete(producerId);
      },
    };
  }

  /** Call it before the marker is queued for the log. */
  markerArrived(partitionIndex: number, { producerId, producerEpoch, transactionVersion = 0 }: ShardMarker): void {
    for (const watch of this.#watches.get(producerId) ?? []) {
      // From transaction version 2, a marker has the epoch of the transaction after the one that it ends.
      const endsEarlierTransaction = transactionVersion >= 2 && producerEpoch <= watch.producerEpoch;
      if (watch.partitionIndex === partitionIndex && !endsEarlierTransaction) watch.hasEnded = true;
    }
  }
}
