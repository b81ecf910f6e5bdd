import {
  type ConsumerRecord,
  type CurrentAssignment,
  type GroupEpoch,
  type MemberMetadata,
  type RegexMatches,
  type TargetEpoch,
} from './consumer-records.js';
import { NO_PARTITIONS, type Partitions } from './partitions.js';
import { recordBytes } from './record-bytes.js';

/** The state of a consumer group, as ConsumerGroupDescribe and ListGroups name it. */
export type ConsumerGroupState = 'Empty' | 'Assigning' | 'Reconciling' | 'Stable';

/** The epoch of a group that has never had a member. */
const INITIAL_EPOCH = 1;

const NOT_ASSIGNED: CurrentAssignment = {
  epoch: 0,
  previousEpoch: -1,
  state: 'stable',
  assigned: NO_PARTITIONS,
  revoking: NO_PARTITIONS,
};

type RecordOf<Kind extends ConsumerRecord['kind']> = Extract<ConsumerRecord, { readonly kind: Kind }>;
type RecordTables = { readonly [Kind in ConsumerRecord['kind']]: Map<string, RecordOf<Kind>> };

/**
 * The durable state of one consumer group: the latest record of each of its keys.
 *
 * Records may be applied in any order, and any of them may be missing, because a crash can cut a large decision short.
 */
export class ConsumerGroup {
  readonly #tables: RecordTables;
  readonly #staticIds: Map<string, string>;
  #bytes: number;
  #subscribedTopics: ReadonlySet<string> | undefined;

  /** @param source A group to copy. */
  constructor(
    readonly groupId: string,
    source?: ConsumerGroup,
  ) {
    const tables = source && source.#tables;
    this.#tables = {
      'consumer-epoch': new Map(tables?.['consumer-epoch']),
      'consumer-target-epoch': new Map(tables?.['consumer-target-epoch']),
      'consumer-regex': new Map(tables?.['consumer-regex']),
      'consumer-member': new Map(tables?.['consumer-member']),
      'consumer-target': new Map(tables?.['consumer-target']),
      'consumer-assignment': new Map(tables?.['consumer-assignment']),
    };
    this.#staticIds = new Map(source && source.#staticIds);
    this.#bytes = source?.bytes ?? 0;
    this.#subscribedTopics = source && source.#subscribedTopics;
  }

  apply(record: ConsumerRecord): void {
    const table: Map<string, ConsumerRecord> = this.#tables[record.kind];
    const before = table.get(record.key);
    if (record.kind === 'consumer-member') this.#indexInstance(record);
    if (record.kind === 'consumer-member' || record.kind === 'consumer-regex') this.#subscribedTopics = undefined;
    this.#bytes += recordBytes(record) - (before === undefined ? 0 : recordBytes(before));
    if (record.value === null) table.delete(record.key);
    else table.set(record.key, record);
  }

  /** The group epoch comes first. */
  *records(): Generator<ConsumerRecord> {
    for (const table of Object.values(this.#tables)) yield* table.values();
  }

  get recordCount(): number {
    return Object.values(this.#tables).reduce((sum, table) => sum + table.size, 0);
  }

  /** The estimated memory of the group. */
  get bytes(): number {
    return this.#bytes;
  }

  /** False if only fragments are left of an interrupted deletion or migration. */
  get exists(): boolean {
    return this.#tables['consumer-epoch'].size > 0;
  }

  get current(): GroupEpoch {
    return this.#tables['consumer-epoch'].get('')?.value ?? { epoch: INITIAL_EPOCH, metadataHash: 0n };
  }

  get target(): TargetEpoch {
    return this.#tables['consumer-target-epoch'].get('')?.value ?? { epoch: INITIAL_EPOCH, sinceMs: 0 };
  }

  /** The number of members. */
  get size(): number {
    return this.#tables['consumer-member'].size;
  }

  *members(): Generator<readonly [memberId: string, member: MemberMetadata]> {
    for (const { key, value } of this.#tables['consumer-member'].values()) yield [key, value!];
  }

  member(memberId: string): MemberMetadata | undefined {
    return this.#tables['consumer-member'].get(memberId)?.value ?? undefined;
  }

  someMember(test: (member: MemberMetadata, memberId: string) => boolean): boolean {
    for (const { key, value } of this.#tables['consumer-member'].values()) if (test(value!, key)) return true;
    return false;
  }

  idOfInstance(instanceId: string): string | undefined {
    return this.#staticIds.get(instanceId);
  }

  assignmentOf(memberId: string): CurrentAssignment {
    return this.#tables['consumer-assignment'].get(memberId)?.value ?? NOT_ASSIGNED;
  }

  targetOf(memberId: string): Partitions {
    return this.#tables['consumer-target'].get(memberId)?.value ?? NO_PARTITIONS;
  }

  matchesOf(regex: string): RegexMatches | undefined {
    return this.#tables['consumer-regex'].get(regex)?.value ?? undefined;
  }

  /** The names that a member subscribes to, directly or by its regular expression. A name may occur twice. */
  topicNamesOf({ topicNames, regex }: MemberMetadata): readonly string[] {
    const matched = this.matchesOf(regex)?.topicNames;
    if (matched === undefined) return topicNames;
    return topicNames.length === 0 ? matched : [...topicNames, ...matched];
  }

  /** The names that any member subscribes to. The same set is returned until a member or a match changes. */
  get subscribedTopics(): ReadonlySet<string> {
    if (this.#subscribedTopics !== undefined) return this.#subscribedTopics;
    const all = new Set<string>();
    const regexes = new Set<string>();
    for (const [, { topicNames, regex }] of this.members()) {
      for (const name of topicNames) all.add(name);
      regexes.add(regex);
    }
    for (const regex of regexes) for (const name of this.matchesOf(regex)?.topicNames ?? []) all.add(name);
    return (this.#subscribedTopics = all);
  }

  get state(): ConsumerGroupState {
    if (this.size === 0) return 'Empty';
    const { epoch } = this.target;
    if (this.current.epoch > epoch) return 'Assigning';
    const isBehind = this.someMember((_member, memberId) => {
      const assignment = this.assignmentOf(memberId);
      return assignment.state !== 'stable' || assignment.epoch !== epoch;
    });
    return isBehind ? 'Reconciling' : 'Stable';
  }

  #indexInstance({ key: memberId, value }: RecordOf<'consumer-member'>): void {
    const before = this.member(memberId)?.instanceId ?? null;
    if (before !== null && this.#staticIds.get(before) === memberId) this.#staticIds.delete(before);
    if (value !== null && value.instanceId !== null) this.#staticIds.set(value.instanceId, memberId);
  }
}
