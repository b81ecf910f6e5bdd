import { partitionOfKey } from '@trunkline/kafka-protocol';
import type { TopicImage } from '../cluster/cluster.js';
import type { KafkaError } from '../error.js';
import type { Latch } from './batch.js';
import { PartitionWriter } from './partition-writer.js';
import type { ProducerHeader, SendCallback } from './producer-record.js';

/** A record whose strings have been encoded. */
export interface EncodedRecord {
  readonly topic: string;
  readonly partition: number | undefined;
  readonly key: Uint8Array | null;
  readonly value: Uint8Array | null;
  readonly headers: readonly ProducerHeader[];
  readonly timestampMs: number;
  /** An upper bound of its size in a batch. */
  readonly bytesMax: number;
  readonly settled: SendCallback;
}

/** Copies a record's bytes, so that it can outlive the `send` call. */
export function copyRecord(record: EncodedRecord): EncodedRecord {
  const { key, value, headers } = record;
  return {
    ...record,
    key: copied(key),
    value: copied(value),
    headers: headers.map((header) => ({ key: header.key, value: copied(header.value) })),
  };
}

/** Avoids `slice`, which returns a view if the bytes are a Buffer. */
function copied(bytes: Uint8Array | null): Uint8Array | null {
  return bytes === null ? null : new Uint8Array(bytes);
}

/** A record whose topic or partition is not known yet. */
export interface ParkedRecord {
  readonly record: EncodedRecord;
  /** When the record fails if its topic is still unknown. */
  deadlineMs: number;
  readonly deliverByMs: number;
  latches: Latch[] | undefined;
}

/** The producer's state for one topic: its partition writers and its parked records. */
export class TopicWriters {
  image: TopicImage | undefined;
  readonly writers: PartitionWriter[] = [];
  parked: ParkedRecord[] = [];
  isLookedUp = false;
  lookUpAtMs = 0;
  lookUps = 0;
  /** The error of the last lookup. */
  lastError: KafkaError | undefined;
  #sticky = -1;
  #stickyCount = 0;

  constructor(
    readonly name: string,
    private readonly isIdempotent: boolean,
    private readonly startAt: number,
    private readonly isCutOff: (nodeId: number) => boolean,
  ) {}

  /** Chooses the explicit partition, the key's partition or the sticky one. Returns -1 if it does not exist. */
  choose(partition: number | undefined, key: Uint8Array | null): number {
    const count = this.image!.partitions.length;
    if (partition !== undefined) return partition < count ? partition : -1;
    if (key !== null) return partitionOfKey(key, count);
    if (this.#sticky < 0 || this.#stickyCount !== count) {
      this.#stickyCount = count;
      this.#sticky = this.#sticky < 0 ? this.startAt % count : this.#sticky % count;
    }
    if (!this.#isAvailable(this.#sticky)) this.unstick(this.#sticky);
    return this.#sticky;
  }

  /**
   * After a batch is sent, moves keyless records on to the next partition with a reachable leader. This keeps batches
   * large and spreads records over all partitions (KIP-480).
   */
  unstick(partition: number): void {
    if (this.#sticky !== partition || this.image === undefined) return;
    const { partitions } = this.image;
    for (let step = 1; step <= partitions.length; step++) {
      const next = (partition + step) % partitions.length;
      if (!this.#isAvailable(next)) continue;
      this.#sticky = next;
      return;
    }
  }

  writer(partition: number): PartitionWriter {
    return (this.writers[partition] ??= new PartitionWriter(this.name, partition, this.isIdempotent));
  }

  #isAvailable(partition: number): boolean {
    const { leader } = this.image!.partitions[partition]!;
    return leader >= 0 && !this.isCutOff(leader);
  }
}
