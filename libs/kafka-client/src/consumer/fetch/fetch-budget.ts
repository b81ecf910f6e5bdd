import type { FetcherSettings } from '../fetcher-options.js';

/** The byte limits that currently apply to fetches; see `maxPrefetchBytes`. */
export interface FetchBudget {
  /** A partition with this many buffered bytes is full. */
  readonly partitionLimitBytes: number;
  /** The limit per partition in one response. */
  readonly partitionBytesMax: number;
  /** The limit of one response. */
  readonly bytesMax: number;
}

/** Below half of the total limit, partitions get their full allowance. Above it, they share the other half equally. */
export function fetchBudget(settings: FetcherSettings, bufferedBytes: number, partitions: number): FetchBudget {
  const { maxPrefetchBytes, maxPartitionPrefetchBytes, partitionMaxBytes, maxBytes } = settings;
  const half = maxPrefetchBytes / 2;
  const share = bufferedBytes < half ? Infinity : Math.max(1, Math.floor(half / Math.max(1, partitions)));
  const partitionBytesMax = Math.min(partitionMaxBytes, share);
  return {
    partitionLimitBytes: Math.min(maxPartitionPrefetchBytes, share),
    partitionBytesMax,
    bytesMax: Math.min(maxBytes, Math.max(partitionBytesMax, maxPrefetchBytes - bufferedBytes)),
  };
}
