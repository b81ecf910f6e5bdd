import type { Clock } from '@trunkline/kernel';
import { DescribeDisks, errorCode } from '@trunkline/kafka-protocol';
import { withTimeout } from '../../core/with-timeout.js';
import { type DiskStatsDependencies, diskStats } from '../../metrics/disk-stats.js';
import { handler } from '../../server/handler.js';

type Dependencies = DiskStatsDependencies & { readonly clock: Clock };

/** A disk that is slower than this is not searched for kept tails. */
const SEARCH_MS_MAX = 1_000;

/** DescribeDisks (30053), Trunkline's extension: what `trunkline doctor` checks about this broker's disks. */
export const describeDisks = handler<typeof DescribeDisks, Dependencies>({
  api: DescribeDisks,
  async handle(_request, components) {
    const { recentSyncMs, pendingMs, directories } = diskStats(components);
    const searched = pendingMs < SEARCH_MS_MAX ? components.directories.online : [];
    const searches = searched.map(({ logs }) =>
      withTimeout(components.clock, SEARCH_MS_MAX, logs.keptTails.list()).catch(() => []),
    );
    const keptTails = (await Promise.all(searches))
      .flat()
      .map(({ identity: { topic, partition }, dir }) => ({ topic, partition, path: dir }));
    return { errorCode: 0, recentSyncMs, pendingMs, directories, keptTails };
  },
  failed: (_request, error) => ({ errorCode: errorCode(error.code), recentSyncMs: 0, pendingMs: 0, directories: [] }),
});
