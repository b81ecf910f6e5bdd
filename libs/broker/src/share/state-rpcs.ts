import type { ShareStateOperation, ShareStateView, StateBatch } from '@trunkline/broker-coordinator';
import {
  DeleteShareGroupState,
  InitializeShareGroupState,
  ReadShareGroupState,
  ReadShareGroupStateSummary,
  WriteShareGroupState,
} from '@trunkline/kafka-protocol';

/** Kafka's RPC for each operation. They all have the same shape: a group id, topics, partitions. */
export const STATE_RPCS = {
  initialize: InitializeShareGroupState,
  read: ReadShareGroupState,
  write: WriteShareGroupState,
  delete: DeleteShareGroupState,
  summarize: ReadShareGroupStateSummary,
} as const;

/** The fields that a partition has in any of the requests and responses. */
export interface WireState {
  readonly stateEpoch?: number;
  readonly leaderEpoch?: number;
  readonly startOffset?: bigint;
  readonly deliveryCompleteCount?: number;
  readonly stateBatches?: readonly (Omit<StateBatch, 'firstOffset' | 'lastOffset'> & {
    readonly firstOffset: bigint;
    readonly lastOffset: bigint;
  })[];
}

/** Converts a decoded partition. Fields that its API lacks get Kafka's value for "none". */
export function stateOf(wire: WireState): ShareStateView {
  return {
    stateEpoch: wire.stateEpoch ?? -1,
    leaderEpoch: wire.leaderEpoch ?? -1,
    startOffset: Number(wire.startOffset ?? -1),
    deliveryCompleteCount: wire.deliveryCompleteCount ?? -1,
    stateBatches: (wire.stateBatches ?? []).map((batch) => ({
      ...batch,
      firstOffset: Number(batch.firstOffset),
      lastOffset: Number(batch.lastOffset),
    })),
  };
}

export function operationOf(kind: keyof typeof STATE_RPCS, wire: WireState): ShareStateOperation {
  return { ...stateOf(wire), kind };
}
