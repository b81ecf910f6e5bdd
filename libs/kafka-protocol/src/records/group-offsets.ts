// Records of __consumer_offsets: committed offsets and classic groups.
// On disk: a key is an int16 with the table’s key, then the body; a value is an int16 version, then the body.
import { recordMessage } from '../api.js';
import {
  array,
  between,
  bytes,
  ignorable,
  int32,
  int64,
  nullable,
  since,
  string,
  struct,
  tagged,
  uuid,
} from '../schema.js';

/** The key of a classic group. */
export const GroupMetadataKey = recordMessage({
  key: 2,
  name: 'GroupMetadataKey',
  versions: [0, 0],
  flexibleFrom: Infinity,
  type: struct({
    group: string,
  }),
});

const memberMetadata = struct({
  memberId: string,
  groupInstanceId: ignorable(since(3, nullable(string), null)),
  clientId: string,
  clientHost: string,
  rebalanceTimeout: ignorable(since(1, int32, -1)),
  sessionTimeout: int32,
  subscription: bytes,
  assignment: bytes,
});

/** A classic group with its members and assignments. A tombstone deletes it. */
export const GroupMetadataValue = recordMessage({
  key: 2,
  name: 'GroupMetadataValue',
  versions: [0, 4],
  flexibleFrom: 4,
  type: struct({
    protocolType: string,
    generation: int32,
    protocol: nullable(string),
    leader: nullable(string),
    currentStateTimestamp: ignorable(since(2, int64, -1n)),
    members: array(memberMetadata),
  }),
});

/** The legacy form of OffsetCommitKey. */
export const LegacyOffsetCommitKey = recordMessage({
  key: 0,
  name: 'LegacyOffsetCommitKey',
  versions: [0, 0],
  flexibleFrom: Infinity,
  type: struct({
    group: string,
    topic: string,
    partition: int32,
  }),
});

/** The key of a group's committed offset for a partition. */
export const OffsetCommitKey = recordMessage({
  key: 1,
  name: 'OffsetCommitKey',
  versions: [0, 0],
  flexibleFrom: Infinity,
  type: struct({
    group: string,
    topic: string,
    partition: int32,
  }),
});

/** The committed offset. A tombstone deletes it. */
export const OffsetCommitValue = recordMessage({
  key: 1,
  name: 'OffsetCommitValue',
  versions: [0, 4],
  flexibleFrom: 4,
  type: struct({
    offset: int64,
    leaderEpoch: ignorable(since(3, int32, -1)),
    metadata: string,
    commitTimestamp: int64,
    expireTimestamp: ignorable(between(1, 1, int64, -1n)),
    topicId: ignorable(tagged(0, since(4, uuid))),
  }),
});
