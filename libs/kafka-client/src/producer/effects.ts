import type { BrokerNode } from '../cluster/cluster.js';
import type { KafkaError } from '../error.js';
import type { ProducerBatch } from './batch.js';
import type { PartitionWriter } from './partition-writer.js';
import type { EncodedRecord } from './topic-writers.js';

/** A batch in a request. */
export interface RequestBatch {
  readonly writer: PartitionWriter;
  readonly batch: ProducerBatch;
  readonly bytes: Uint8Array;
}

/** One Produce request, with at most one batch per partition. */
export interface ProduceRequest {
  readonly nodeId: number;
  readonly batches: RequestBatch[];
  bytes: number;
}

/** Invokes the callbacks of a batch's records. Numbers are -1 where unknown. */
export interface SettleEffect {
  readonly kind: 'settle';
  readonly batch: ProducerBatch;
  readonly writer: PartitionWriter;
  readonly error: KafkaError | undefined;
  readonly baseOffset: number;
  readonly appendTimeMs: number;
  readonly areJobsAdded?: boolean | undefined;
  /** Errors of individual records, by index in the batch. */
  readonly recordErrors?: ReadonlyMap<number, string>;
}

/** The work that the producer's state machine requests, in order. */
export type ProducerEffect =
  | { readonly kind: 'send'; readonly request: ProduceRequest }
  | SettleEffect
  /** Fails a record that is not in a batch yet. */
  | { readonly kind: 'fail'; readonly record: EncodedRecord; readonly error: KafkaError }
  | { readonly kind: 'invalidateLeader'; readonly topic: string; readonly partition: number }
  | {
      readonly kind: 'leaderHint';
      readonly topic: string;
      readonly partition: number;
      readonly leader: { readonly nodeId: number; readonly epoch: number };
      readonly node: BrokerNode | undefined;
    }
  /** Looks up the topic's metadata. */
  | { readonly kind: 'lookUp'; readonly topic: string }
  /** Requests a producer ID. */
  | { readonly kind: 'initProducerId' }
  /** Adds the partition to the open transaction. */
  | { readonly kind: 'addPartition'; readonly topic: string; readonly partition: number };
