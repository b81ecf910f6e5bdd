import type { PartitionState, ServerState } from '@trunkline/bus/engine';

export function sum(numbers: readonly number[]): number {
  return numbers.reduce((total, each) => total + each, 0);
}

/** Undefined if any of the numbers is unknown. */
export function sumIfKnown(numbers: readonly (number | undefined)[]): number | undefined {
  return numbers.every((each) => each !== undefined) ? sum(numbers) : undefined;
}

/** Whether a Kafka-protocol cluster stores the channel. */
export function isOnBrokers({ topics }: ServerState, channel: string): boolean {
  return topics.get(channel)?.partitions[0]?.replicas !== undefined;
}

export function isOffline({ leader }: PartitionState): boolean {
  return leader === null;
}

export function isUnderReplicated({ leader, replicas = [], isr = [] }: PartitionState): boolean {
  return leader !== null && isr.length < replicas.length;
}
