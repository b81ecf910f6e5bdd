import type { GroupDescription } from '../groups/groups.js';

/** A member of a group of any type. */
export interface DescribedMember {
  readonly memberId: string;
  readonly clientId: string;
  readonly host: string;
  /** The assigned partitions as `topic/partition`. Always empty for Kafka Streams groups. */
  readonly partitions: readonly string[];
}

/** The members of a group, in one shape for all group types. */
export function groupMembers(group: GroupDescription): readonly DescribedMember[] {
  const common = (member: { readonly memberId: string; readonly clientId: string; readonly clientHost: string }) => {
    return { memberId: member.memberId, clientId: member.clientId, host: member.clientHost };
  };
  switch (group.type) {
    case 'classic':
      return group.members.map((member) => ({
        ...common(member),
        partitions: (member.assignment ?? []).map(({ topic, partition }) => `${topic}/${partition}`),
      }));
    case 'consumer':
    case 'share':
      return group.members.map((member) => ({
        ...common(member),
        partitions: member.assignment.flatMap(({ topic, partitions }) =>
          partitions.map((index) => `${topic}/${index}`),
        ),
      }));
    case 'streams':
      return group.members.map((member) => ({ ...common(member), partitions: [] }));
  }
}
