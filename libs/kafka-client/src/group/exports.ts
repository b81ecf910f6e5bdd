// The public exports for consumer groups.
export type { Assignor, GroupAssignment, GroupPeer, LocalMember, RacksOf } from './assignors/assignor.js';
export { type GroupListener, GroupMember, type GroupMetadata } from './group-member.js';
export { GROUP_DEFAULTS, type GroupOptions } from './group-options.js';
export type { MemberIdentity, MemberState } from './membership.js';
export type { ReleasePartitions } from './membership-driver.js';
export type { CommittedOffset, GroupOffset } from './offsets.js';
export { rangeAssignor } from './assignors/range-assignor.js';
export { roundRobinAssignor } from './assignors/round-robin-assignor.js';
export { cooperativeStickyAssignor, stickyAssignor } from './assignors/sticky-assignor.js';
