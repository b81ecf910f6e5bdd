import type { BrokerNode } from '../../cluster/cluster.js';
import type { KafkaError } from '../../error.js';
import type { FetchedPartition } from '../fetched-partition.js';
import type { PartitionState } from './partition-state.js';

/** The reason why the reset policy moved a position. */
export type MoveReason = 'out-of-range' | 'truncated' | 're-created';

/** The events that the fetch machine emits, in order. */
export type FetchEvent =
  | {
      readonly kind: 'records';
      readonly state: PartitionState;
      readonly positionVersion: number;
      readonly fetched: FetchedPartition;
    }
  /** The partition is stopped until the next seek. */
  | {
      readonly kind: 'failed';
      readonly state: PartitionState;
      readonly positionVersion: number;
      readonly error: KafkaError;
    }
  | {
      readonly kind: 'moved';
      readonly state: PartitionState;
      readonly positionVersion: number;
      readonly from: number;
      readonly to: number;
      readonly reason: MoveReason;
    }
  | {
      readonly kind: 'leader';
      readonly state: PartitionState;
      readonly leader: { readonly nodeId: number; readonly epoch: number };
      readonly node?: BrokerNode;
    }
  | { readonly kind: 'invalidateLeader'; readonly state: PartitionState };
