import { isRoutedMember } from '@trunkline/kafka-protocol';
import type { GroupPhase, LiveGroup } from './live-group.js';
import { type LiveMember, metadataFor } from './live-member.js';
import type { StoredGroups } from './stored-groups.js';

/** A group for ListGroups. */
export interface ListedGroup {
  readonly groupId: string;
  readonly protocolType: string;
  /** For a group of another type, the classic phase that is closest to its `state`. */
  readonly phase: GroupPhase;
  /** Default: `classic`. */
  readonly type?: string;
  /** The state by the name that the group's type uses. Default: `phase`. */
  readonly state?: string;
}

/** A group for DescribeGroups. */
export interface DescribedGroup extends ListedGroup {
  /** Empty unless the group is stable. */
  readonly protocol: string;
  readonly members: readonly DescribedMember[];
}

export interface DescribedMember {
  readonly memberId: string;
  readonly instanceId: string | null;
  readonly clientId: string;
  readonly clientHost: string;
  /** Empty unless the group is stable or the member is a routed responder. */
  readonly metadata: Uint8Array;
  /** Empty unless the group is stable. */
  readonly assignment: Uint8Array;
}

const NO_BYTES = new Uint8Array(0);

export function listGroup(groupId: string, group: LiveGroup | undefined): ListedGroup {
  return { groupId, protocolType: group?.protocolType ?? '', phase: group?.phase ?? 'Empty' };
}

export function describeGroup(groupId: string, group: LiveGroup | undefined, stored: StoredGroups): DescribedGroup {
  const isStable = group?.phase === 'Stable';
  const members = [...(group?.members.values() ?? [])].map((member): DescribedMember => {
    const { memberId, instanceId, clientId, clientHost } = member;
    const metadata = isStable ? metadataFor(member, group.protocol) : routedMetadataOf(member);
    const assignment = isStable ? (stored.member(groupId, memberId)?.assignment ?? NO_BYTES) : NO_BYTES;
    return { memberId, instanceId, clientId, clientHost, metadata, assignment };
  });
  return { ...listGroup(groupId, group), protocol: isStable ? (group.protocol ?? '') : '', members };
}

/** Like Kafka, a rebalancing group shows no metadata. Callers must still be able to recognize a routed responder. */
function routedMetadataOf({ protocols: [preferred] }: LiveMember): Uint8Array {
  return preferred !== undefined && isRoutedMember(preferred.metadata) ? preferred.metadata : NO_BYTES;
}
