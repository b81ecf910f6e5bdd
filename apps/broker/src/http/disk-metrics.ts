import type { BrokerStats } from '@trunkline/broker';
import type { MetricRegistry } from './metric-registry.js';

const DIRECTORY_GAUGES = [
  ['free_bytes', 'Free space on the volume of a data directory', 'freeBytes'],
  ['size_bytes', 'Size of the volume of a data directory', 'totalBytes'],
  ['log_bytes', 'Size of the logs in a data directory', 'logBytes'],
  ['full', '1 while a data directory rejects producers for lack of space', 'isFull'],
] as const;

/** Registers the metrics of this node's disks. A directory that is offline has no series. */
export function registerDiskMetrics(registry: MetricRegistry, stats: () => BrokerStats['disks']): void {
  const prefix = 'trunkline_disk';
  for (const [name, help, field] of DIRECTORY_GAUGES) {
    registry.labelledGauge(`${prefix}_${name}`, help, ['dir'], (set) => {
      for (const one of stats()?.directories ?? []) if (!one.isOffline) set({ dir: one.path }, Number(one[field]));
    });
  }
  const seconds = (field: 'syncMs' | 'pendingMs') => (): number => (stats()?.[field] ?? 0) / 1000;
  registry.counter(`${prefix}_syncs_total`, 'Finished syncs', () => stats()?.syncCount ?? 0);
  registry.counter(`${prefix}_sync_seconds_total`, 'Duration of the finished syncs', seconds('syncMs'));
  registry.gauge(`${prefix}_pending_seconds`, 'Age of the oldest write or sync in flight', seconds('pendingMs'));
}
