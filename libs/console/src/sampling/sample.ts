import type { ServerState } from '@trunkline/bus/engine';
import type { DeadLetterCount } from '../dead-letters/api-types.js';
import type { SubscriberState } from '../inventory/subscriber-statistics.js';
import type { QueueList } from '../queues/api-types.js';
import type { UncheckedArea } from '../services/api-types.js';
import type { ServiceDirectory } from '../services/directory.js';
import type { Catalog } from './catalog.js';
import type { OffsetRates } from './offset-rates.js';

/** The latest result of every check. One that has failed or is still running is undefined, and listed in `unchecked`. */
export interface Sample {
  readonly takenAtMs: number;
  readonly directory: ServiceDirectory;
  readonly catalog: Catalog;
  readonly offsetRates: OffsetRates;
  readonly cluster: ServerState | undefined;
  readonly isQuorumLost: boolean | undefined;
  readonly queues: QueueList | undefined;
  readonly deadLetters: readonly DeadLetterCount[] | undefined;
  readonly subscribers: SubscriberState | undefined;
  readonly unchecked: readonly UncheckedArea[];
}

/** The areas whose checks have no result, limited to those that the service map and the page of calls depend on. */
export function uncheckedTopology({ unchecked }: Sample): readonly UncheckedArea[] {
  return unchecked.filter(({ area }) => !['Queues', 'Dead letters', 'Subscribers'].includes(area));
}

/**
 * Whether a process that does not announce itself can be taken to have stopped. Without a quorum, the console may still
 * read the announcements' topic while no process can write to it.
 */
export function hearsProcesses({ directory, isQuorumLost }: Sample): boolean {
  return directory.whyIncomplete === undefined && isQuorumLost !== true;
}

/** Computes a view once for each sample, however many viewers receive it. */
export function oncePerSample<T extends object>(compute: (sample: Sample) => T): (sample: Sample) => T {
  const views = new WeakMap<Sample, T>();
  return (sample) => views.getOrInsertComputed(sample, compute);
}
