import type { FetchedBatch } from './fetched-batch.js';

/** The data of one partition in a fetch response. */
export interface FetchedPartition {
  readonly topic: string;
  readonly partition: number;
  /** In offset order, and possibly empty. Control batches are omitted, as are aborted ones with read_committed. */
  readonly batches: readonly FetchedBatch[];
  /** The next fetch offset. It may be well past the last record, because control batches use offsets too. */
  readonly nextOffset: number;
  /** The total size of the batches, which counts as buffered until it is passed to `Fetcher.drained`. */
  readonly sizeBytes: number;
  /** The log's offsets at the time of the response; -1 where not reported. */
  readonly highWatermark: number;
  readonly lastStableOffset: number;
  readonly logStartOffset: number;
}
