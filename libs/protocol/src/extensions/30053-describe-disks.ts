import { api } from '../api.js';
import { array, bool, float64, int16, string, struct } from '../schema.js';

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
});

/** DescribeDisks (30053): the space and speed of a broker's disks. Unlike DescribeLogDirs, it never waits for one. */
export const DescribeDisks = api({
  key: 30053,
  name: 'DescribeDisks',
  versions: [0, 0],
  flexibleFrom: 0,
  request: struct({}),
  response,
});
