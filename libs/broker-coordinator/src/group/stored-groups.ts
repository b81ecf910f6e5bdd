import type { ReplicatedState } from '@trunkline/kernel';
import type { ShardMarker } from '../state-machine.js';
import type {
  ClassicRecord,
  GroupRecord,
  OffsetRecord,
  StoredGroup,
  StoredMember,
  StoredOffset,
} from './group-records.js';
import { PendingOffsets, type PendingOffsetsView } from './pending-offsets.js';

/** The stored state of one group. */
export interface StoredEntry {
  /** Null for an offsets-only group, whose consumers assign their partitions manually. */
  readonly group: StoredGroup | null;
  readonly offsets: ReadonlyMap<string, ReadonlyMap<number, StoredOffset>>;
  readonly offsetCount: number;
}

class Entry implements StoredEntry {
  group: StoredGroup | null = null;
  readonly offsets = new Map<string, Map<number, StoredOffset>>();
  offsetCount = 0;

  setOffset(topic: string, partition: number, value: StoredOffset): void {
    let partitions = this.offsets.get(topic);
    if (partitions === undefined) this.offsets.set(topic, (partitions = new Map()));
    if (!partitions.has(partition)) this.offsetCount += 1;
    partitions.set(partition, value);
  }

  removeOffset(topic: string, partition: number): void {
    const partitions = this.offsets.get(topic);
    if (partitions === undefined || !partitions.delete(partition)) return;
    this.offsetCount -= 1;
    if (partitions.size === 0) this.offsets.delete(topic);
  }
}

/**
 * The durable state of a shard: the groups and offsets in its log. Only `replay` changes it.
 *
 * Each record contains the complete value of its key, so replaying a snapshot on top of the records that it summarises
 * leaves the state unchanged. The order of a partition's committed and pending offsets matters as well, so a snapshot
 * marks those records as copies, and a copy is ignored if its original was replayed.
 */
export class StoredGroups implements ReplicatedState<ClassicRecord> {
  readonly #entries = new Map<string, Entry>();
  readonly #pending = new PendingOffsets();
  #records = 0;

  /** The offsets of open transactions. A group that has only these exists too. */
  get pending(): PendingOffsetsView {
    return this.#pending;
  }

  get(groupId: string): StoredEntry | undefined {
    return this.#entries.get(groupId);
  }

  member(groupId: string, memberId: string): StoredMember | undefined {
    return this.#entries.get(groupId)?.group?.members.find((member) => member.memberId === memberId);
  }

  offset(groupId: string, topic: string, partition: number): StoredOffset | undefined {
    return this.#entries.get(groupId)?.offsets.get(topic)?.get(partition);
  }

  ids(): IterableIterator<string> {
    return this.#entries.keys();
  }

  /** The number of groups, including offsets-only groups. */
  get size(): number {
    return this.#entries.size;
  }

  /** The number of keys that have a value. */
  get records(): number {
    return this.#records + this.#pending.size;
  }

  /** Ignores the records of other group types. */
  replay(record: GroupRecord): void {
    if (record.kind !== 'offset' && record.kind !== 'group') return;
    const entry = this.#entries.get(record.groupId);
    if (entry !== undefined) this.#apply(entry, record);
    else if (record.value !== null) {
      const created = new Entry();
      this.#entries.set(record.groupId, created);
      this.#apply(created, record);
    }
  }

  /** Ends a transaction. The offsets that take effect are passed to `replay`, which must call this class's `replay`. */
  replayMarker(marker: ShardMarker, replay: (record: ClassicRecord) => void): void {
    const { records, groupIds } = this.#pending.complete(marker);
    for (const record of records) replay(record);
    for (const groupId of groupIds) this.#dropIfEmpty(groupId);
  }

  /** Yields the complete state as records. Consume it fully before the next replay that changes the state. */
  *snapshot(): Generator<ClassicRecord> {
    yield* this.#pending.snapshot('before-committed');
    for (const [groupId, { group, offsets }] of this.#entries) {
      if (group !== null) yield { kind: 'group', groupId, value: group };
      for (const [topic, partitions] of offsets) {
        for (const [partition, value] of partitions) {
          const record = { kind: 'offset', groupId, topic, partition, value } as const;
          yield this.#pending.has(groupId, topic, partition) ? { ...record, source: 'snapshot' } : record;
        }
      }
    }
    yield* this.#pending.snapshot('after-committed');
  }

  #apply(entry: Entry, record: ClassicRecord): void {
    const before = recordCount(entry);
    if (record.kind === 'group') entry.group = record.value;
    else this.#applyOffset(entry, record);
    const after = recordCount(entry);
    this.#records += after - before;
    if (after === 0) this.#dropIfEmpty(record.groupId);
  }

  #applyOffset(entry: Entry, record: OffsetRecord): void {
    const { topic, partition, value, producer, source } = record;
    if (value === null) {
      entry.removeOffset(topic, partition);
      this.#pending.delete(record);
    } else if (producer !== undefined) this.#pending.add(record, value, producer);
    else if (source !== 'snapshot' || entry.offsets.get(topic)?.has(partition) !== true) {
      entry.setOffset(topic, partition, value);
      if (source !== 'marker') this.#pending.supersede(record);
    }
  }

  #dropIfEmpty(groupId: string): void {
    const entry = this.#entries.get(groupId);
    if (entry !== undefined && recordCount(entry) + this.#pending.countOf(groupId) === 0) this.#entries.delete(groupId);
  }
}

function recordCount(entry: Entry): number {
  return entry.offsetCount + (entry.group === null ? 0 : 1);
}
