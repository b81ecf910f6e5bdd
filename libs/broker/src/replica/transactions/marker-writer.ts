import { ApiError, type Clock, type Crc32c } from '@trunkline/kernel';
import { buildEndTransactionMarker, RecordBatch } from '@trunkline/kafka-records';
import type { Partition } from '../partition.js';
import type { ReplicaManager } from '../replica-manager.js';
import type { TransactionMarker } from './transaction-gate.js';

/** How long a marker may take to be committed. It stays in the log after that, and writing it again is harmless. */
const COMMIT_WAIT_MS_MAX = 30_000;

/** Writes the markers of an internal topic, and resolves when the marker is committed. */
export type MarkerRoute = (marker: TransactionMarker, partition: Partition) => Promise<void>;

/** Writes transaction markers to the partitions that this node leads. */
export class MarkerWriter {
  readonly #routes = new Map<string, MarkerRoute>();

  constructor(
    private readonly replicas: Pick<ReplicaManager, 'mustFind'>,
    private readonly clock: Clock,
    private readonly crc32c: Crc32c,
  ) {}

  /** Hands the markers of `topic` to the coordinator that owns its log, which must call `checkMarker` as it appends. */
  route(topic: string, write: MarkerRoute): void {
    this.#routes.set(topic, write);
  }

  /**
   * Appends a marker in the tick of the call, and resolves when it is committed. Rejects with ApiError
   * INVALID_PRODUCER_EPOCH or TRANSACTION_COORDINATOR_FENCED, or with an error of a produce with `acks=all`.
   */
  async write(marker: TransactionMarker, topic: string, index: number): Promise<void> {
    const partition = this.replicas.mustFind(topic, index);
    partition.mustLead();
    const route = this.#routes.get(topic);
    if (route !== undefined) return route(marker, partition);
    partition.mustHaveMinIsr();
    partition.transactions.checkMarker(marker);
    return this.#append(marker, partition);
  }

  async #append(marker: TransactionMarker, partition: Partition): Promise<void> {
    const { clock, crc32c } = this;
    const { producerId, producerEpoch } = marker;
    const bytes = buildEndTransactionMarker(marker, clock.nowMs(), { crc32c, producerId, producerEpoch });
    let timer: { cancel(): void } | undefined;
    try {
      await new Promise<void>((committed, failed) => {
        partition.append(RecordBatch.parse(bytes), { committed, failed });
        timer = clock.after(COMMIT_WAIT_MS_MAX, () => {
          failed(new ApiError('REQUEST_TIMED_OUT', `the marker in ${partition.name} was not committed in time`));
        });
      });
    } finally {
      timer?.cancel();
    }
  }
}
