export interface PartitionNeeds {
  readonly priorities: boolean;
  readonly tracked?: boolean | undefined;
  readonly maxWaiting?: number | undefined;
}

/**
 * Whether all jobs of a queue of the job store go to partition 0. Ids, priorities and `maxWaiting` hold only within a
 * partition.
 */
export function needsOnePartition({ priorities, tracked, maxWaiting }: PartitionNeeds): boolean {
  return priorities || tracked === true || maxWaiting !== undefined;
}
