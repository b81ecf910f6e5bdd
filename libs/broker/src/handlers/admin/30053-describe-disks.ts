import { DescribeDisks, errorCode } from '@trunkline/protocol';
import { type DiskStatsDependencies, diskStats } from '../../metrics/disk-stats.js';
import { handler } from '../../server/handler.js';

/** DescribeDisks (30053), Trunkline's extension: what `trunkline doctor` checks about this broker's disks. */
export const describeDisks = handler<typeof DescribeDisks, DiskStatsDependencies>({
  api: DescribeDisks,
  handle(_request, components) {
    const { recentSyncMs, pendingMs, directories } = diskStats(components);
    return { errorCode: 0, recentSyncMs, pendingMs, directories };
  },
  failed: (_request, error) => ({ errorCode: errorCode(error.code), recentSyncMs: 0, pendingMs: 0, directories: [] }),
});
