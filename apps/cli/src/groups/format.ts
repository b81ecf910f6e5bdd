import type { DescribedMember } from '@trunkline/kafka-client';
import type { PartitionLag } from '../core/lag.js';
import { type TableView, formatTable } from '../core/table.js';

export interface ListedGroup {
  readonly group: string;
  /** `classic`, `consumer`, `share`, `streams` or `job-store`. */
  readonly type: string;
  readonly state: string;
  /** Undefined if the group has no committed offsets, or they could not be read. */
  readonly lag: number | undefined;
}

export function groupsTable(groups: readonly ListedGroup[]): TableView {
  return {
    head: ['group', 'type', 'state', 'lag'],
    rows: groups.map(({ group, type, state, lag }) => [group, type, state, lag]),
    empty: 'no consumer groups',
  };
}

export interface DescribedGroup {
  readonly group: string;
  readonly type: string;
  readonly state: string;
  readonly members: readonly DescribedMember[];
  /** Only for a group of the job store or of Redis, whose members are counted and not described. */
  readonly workers?: number;
  /** `end` and `lag` are undefined for a partition that could not be read. */
  readonly partitions: readonly (Omit<PartitionLag, 'end' | 'lag'> & Record<'end' | 'lag', number | undefined>)[];
}

export function formatGroup(described: DescribedGroup, isColored = false): string {
  const { group, type, state, members, workers = 0, partitions } = described;
  const ownerOf = new Map(
    members.flatMap((member) => member.partitions.map((topicPartition) => [topicPartition, member] as const)),
  );
  const unassigned = members.length + workers === 0 ? 'none' : '?';
  const table = formatTable(
    {
      head: ['topic', 'partition', 'committed', 'end', 'lag', 'consumer'],
      rows: partitions.map(({ topic, partition, committed, end, lag }) => {
        const owner = ownerOf.get(`${topic}/${partition}`);
        const owned = owner === undefined ? unassigned : `${owner.clientId} at ${owner.host}`;
        const reader = members.length + workers > 0 && (type === 'share' || type === 'job-store') ? 'shared' : owned;
        return [topic, partition, committed, end, lag, reader];
      }),
      empty: type === 'share' ? 'no start offsets' : 'no committed offsets',
    },
    isColored,
  );
  return `${group}: ${type}, ${state}, members: ${members.length + workers}\n\n${table}`;
}

/** One offset that a reset changes. `from` is undefined if no offset was committed. */
export interface OffsetChange {
  readonly topic: string;
  readonly partition: number;
  readonly from: number | undefined;
  readonly to: number;
}

export function offsetChangesTable(moves: readonly OffsetChange[]): TableView {
  return {
    head: ['topic', 'partition', 'from', 'to'],
    rows: moves.map(({ topic, partition, from, to }) => [topic, partition, from, to]),
  };
}
