import {
  type ShareGroupRecord,
  type ShareMemberAssignment,
  type ShareMemberMetadata,
  type SharePartitionsMetadata,
  type SharedTopic,
  shareRecordBytes,
} from './share-group-records.js';

type Kind = ShareGroupRecord['kind'];
type ValueOf<K extends Kind> = NonNullable<Extract<ShareGroupRecord, { readonly kind: K }>['value']>;

const NO_PARTITIONS: SharePartitionsMetadata = { initializingTopics: [], initializedTopics: [], deletingTopics: [] };
const UNASSIGNED: ShareMemberAssignment = { memberEpoch: 0, previousMemberEpoch: -1, assignedPartitions: [] };

/** The durable state of one share group: the latest record of each of its keys. */
export class ShareGroup {
  /** The version of the topics for which the assignment and the state of all partitions are known to be complete. */
  settledVersion: number | undefined;
  readonly #records = new Map<Kind, Map<string, ShareGroupRecord>>();
  #recordCount = 0;
  #bytes = 0;

  constructor(readonly groupId: string) {}

  get recordCount(): number {
    return this.#recordCount;
  }

  /** The estimated heap. */
  get bytes(): number {
    return this.#bytes;
  }

  /** Rises with each change of the members, the assignment or the share state. */
  get epoch(): number {
    return this.#value('share-epoch', '') ?? 0;
  }

  get assignmentEpoch(): number {
    return this.#value('share-target-epoch', '') ?? 0;
  }

  get partitions(): SharePartitionsMetadata {
    return this.#value('share-partitions', '') ?? NO_PARTITIONS;
  }

  get size(): number {
    return this.#records.get('share-member')?.size ?? 0;
  }

  get state(): 'Empty' | 'Stable' {
    return this.size === 0 ? 'Empty' : 'Stable';
  }

  /** In the order in which they joined. */
  members(): Map<string, ShareMemberMetadata> {
    const ids = this.#records.get('share-member')?.keys() ?? [];
    return new Map(Array.from(ids, (memberId) => [memberId, this.member(memberId)!]));
  }

  member(memberId: string): ShareMemberMetadata | undefined {
    return this.#value('share-member', memberId);
  }

  targetOf(memberId: string): readonly SharedTopic[] {
    return this.#value('share-target', memberId) ?? [];
  }

  assignmentOf(memberId: string): ShareMemberAssignment {
    return this.#value('share-assignment', memberId) ?? UNASSIGNED;
  }

  *records(): Generator<ShareGroupRecord> {
    for (const records of this.#records.values()) yield* records.values();
  }

  /** How much `record` would add to `bytes`. */
  growthOf(record: ShareGroupRecord): number {
    return shareRecordBytes(record) - shareRecordBytes(this.#records.get(record.kind)?.get(record.memberId));
  }

  apply(record: ShareGroupRecord): void {
    this.#bytes += this.growthOf(record);
    const records = this.#records.getOrInsert(record.kind, new Map());
    this.#recordCount -= records.size;
    if (record.value === null) records.delete(record.memberId);
    else records.set(record.memberId, record);
    this.#recordCount += records.size;
    this.settledVersion = undefined;
  }

  #value<K extends Kind>(kind: K, memberId: string): ValueOf<K> | undefined {
    return this.#records.get(kind)?.get(memberId)?.value as ValueOf<K> | undefined;
  }
}
