import { api } from '../api.js';
import { array, bool, float64, int16, int32, string, struct, tagged } from '../schema.js';

const response = struct({
  errorCode: int16,
  /** The average duration of the latest syncs; 0 if there was none for five minutes. */
  recentSyncMs: float64,
  /** The age of the oldest write or sync in flight; 0 if there is none. */
  pendingMs: float64,
  directories: array(
    struct({
      path: string,
      /** The other fields are then 0. */
      isOffline: bool,
      /** Whether producers are rejected. */
      isFull: bool,
      freeBytes: float64,
      totalBytes: float64,
      logBytes: float64,
    }),
  ),
  /** Committed records that this broker copied aside before it truncated them. Empty if its disks did not respond. */
  keptTails: tagged(0, array(struct({ topic: string, partition: int32, path: string }))),
});

/** DescribeDisks (30053): the space and speed of a broker's disks. Unlike DescribeLogDirs, it does not wait for a stalled one. */
export const DescribeDisks = api({
  key: 30053,
  name: 'DescribeDisks',
  versions: [0, 0],
  flexibleFrom: 0,
  request: struct({}),
  response,
});
