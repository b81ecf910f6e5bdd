import type { ShardMarker, ShardProducer } from '../state-machine.js';
import type { OffsetRecord, StoredOffset } from './group-records.js';

/** An offset that an open transaction has written. */
interface PendingOffset {
  readonly groupId: string;
  readonly topic: string;
  readonly partition: number;
  readonly value: StoredOffset;
  readonly transaction: OpenTransaction;
  /** A later record has committed an offset for this partition, so this one will never take effect. */
  superseded: boolean;
}

interface OpenTransaction {
  producer: ShardProducer;
  readonly offsets: Set<PendingOffset>;
}

interface PendingGroup {
  /** By topic and partition. Each list is in log order, and has at most one offset of a producer. */
  readonly topics: Map<string, Map<number, PendingOffset[]>>;
  count: number;
}

type OffsetKey = Pick<OffsetRecord, 'groupId' | 'topic' | 'partition'>;

const NONE: readonly PendingOffset[] = [];

/**
 * The offsets of a shard's open transactions. They are durable state, derived from the records and markers.
 *
 * As in Kafka, the committed offset of a partition is the one whose record is last in the log. The position of a
 * transaction's marker does not matter.
 */
export class PendingOffsets {
  readonly #groups = new Map<string, PendingGroup>();
  readonly #transactions = new Map<bigint, OpenTransaction>();
  /** In log order. */
  readonly #all = new Set<PendingOffset>();
  #textLength = 0;

  get size(): number {
    return this.#all.size;
  }

  /** The total length of the group ids, topic names and metadata of all pending offsets. */
  get textLength(): number {
    return this.#textLength;
  }

  countOf(groupId: string): number {
    return this.#groups.get(groupId)?.count ?? 0;
  }

  /** The number of open transactions that have an offset for the partition. */
  transactionsOn(groupId: string, topic: string, partition: number): number {
    return this.#listOf(groupId, topic, partition).length;
  }

  has(groupId: string, topic: string, partition: number): boolean {
    return this.transactionsOn(groupId, topic, partition) > 0;
  }

  /** The topics for which the group has pending offsets. */
  topicsOf(groupId: string): Iterable<string> {
    return this.#groups.get(groupId)?.topics.keys() ?? [];
  }

  partitionsOf(groupId: string, topic: string): Iterable<number> {
    return this.#groups.get(groupId)?.topics.get(topic)?.keys() ?? [];
  }

  /** Replays an offset of a transaction. It replaces the transaction's earlier offset for the partition. */
  add(record: OffsetRecord, value: StoredOffset, producer: ShardProducer): void {
    const { groupId, topic, partition } = record;
    const earlier = this.#listOf(groupId, topic, partition).find(
      ({ transaction }) => transaction.producer.producerId === producer.producerId,
    );
    if (earlier !== undefined && record.source === 'snapshot') return;
    if (earlier !== undefined) this.#remove(earlier);
    const transaction = this.#transactions.getOrInsert(producer.producerId, { producer, offsets: new Set() });
    transaction.producer = producer; // A snapshot must use the latest epoch, or the log would fence it.
    const pending = { groupId, topic, partition, value, transaction, superseded: false };
    const group = this.#groups.getOrInsert(groupId, { topics: new Map(), count: 0 });
    group.topics.getOrInsert(topic, new Map()).getOrInsert(partition, []).push(pending);
    group.count += 1;
    transaction.offsets.add(pending);
    this.#all.add(pending);
    this.#textLength += textLengthOf(pending);
  }

  /** Replays a plain commit, which wins over every pending offset before it. */
  supersede({ groupId, topic, partition }: OffsetKey): void {
    for (const pending of this.#listOf(groupId, topic, partition)) pending.superseded = true;
  }

  /** Replays a tombstone, which also deletes the pending offsets of its partition. */
  delete({ groupId, topic, partition }: OffsetKey): void {
    for (const pending of this.#listOf(groupId, topic, partition).slice()) this.#remove(pending);
  }

  /** Replays a marker. Returns the offsets that take effect, and the groups that had offsets in the transaction. */
  complete({ producerId, committed }: ShardMarker): { records: OffsetRecord[]; groupIds: Set<string> } {
    const records: OffsetRecord[] = [];
    const groupIds = new Set<string>();
    for (const pending of this.#transactions.get(producerId)?.offsets ?? []) {
      const { groupId, topic, partition, value } = pending;
      if (committed && !pending.superseded) {
        const list = this.#listOf(groupId, topic, partition);
        for (const earlier of list.slice(0, list.indexOf(pending))) earlier.superseded = true;
        records.push({ kind: 'offset', groupId, topic, partition, value, source: 'marker' });
      }
      groupIds.add(groupId);
      this.#remove(pending);
    }
    return { records, groupIds };
  }

  /** Yields, in log order, the pending offsets that belong before or after the committed offsets in a snapshot. */
  *snapshot(position: 'before-committed' | 'after-committed'): Generator<OffsetRecord> {
    for (const { groupId, topic, partition, value, transaction, superseded } of this.#all) {
      if (superseded !== (position === 'before-committed')) continue;
      yield { kind: 'offset', groupId, topic, partition, value, producer: transaction.producer, source: 'snapshot' };
    }
  }

  #listOf(groupId: string, topic: string, partition: number): readonly PendingOffset[] {
    return this.#groups.get(groupId)?.topics.get(topic)?.get(partition) ?? NONE;
  }

  #remove(pending: PendingOffset): void {
    const { groupId, topic, partition, transaction } = pending;
    const group = this.#groups.get(groupId)!;
    const partitions = group.topics.get(topic)!;
    const list = partitions.get(partition)!;
    list.splice(list.indexOf(pending), 1);
    group.count -= 1;
    if (list.length === 0) partitions.delete(partition);
    if (partitions.size === 0) group.topics.delete(topic);
    if (group.count === 0) this.#groups.delete(groupId);
    transaction.offsets.delete(pending);
    if (transaction.offsets.size === 0) this.#transactions.delete(transaction.producer.producerId);
    this.#all.delete(pending);
    this.#textLength -= textLengthOf(pending);
  }
}

/** The queries of {@link PendingOffsets}. */
export type PendingOffsetsView = Pick<
  PendingOffsets,
  'size' | 'textLength' | 'countOf' | 'transactionsOn' | 'has' | 'topicsOf' | 'partitionsOf'
>;

function textLengthOf({ groupId, topic, value }: PendingOffset): number {
  return groupId.length + topic.length + value.metadata.length;
}
