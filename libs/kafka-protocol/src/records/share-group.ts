// Records of __consumer_offsets: share groups (KIP-932).
// On disk: a key is an int16 with the table’s key, then the body; a value is an int16 version, then the body.
import { recordMessage } from '../api.js';
import { type Decoded, array, int32, int64, int8, nullable, string, struct, tagged, uuid } from '../schema.js';

/** The key of a member's current assignment. */
export const ShareGroupCurrentMemberAssignmentKey = recordMessage({
  key: 14,
  name: 'ShareGroupCurrentMemberAssignmentKey',
  versions: [0, 0],
  flexibleFrom: Infinity,
  type: struct({
    groupId: string,
    memberId: string,
  }),
});

const topicPartitions = struct({
  topicId: uuid,
  partitions: array(int32),
});

/** The member's current assignment. */
export const ShareGroupCurrentMemberAssignmentValue = recordMessage({
  key: 14,
  name: 'ShareGroupCurrentMemberAssignmentValue',
  versions: [0, 0],
  flexibleFrom: 0,
  type: struct({
    memberEpoch: int32,
    previousMemberEpoch: int32,
    state: int8,
    assignedPartitions: array(topicPartitions),
  }),
});

/** The key of a member's metadata. */
export const ShareGroupMemberMetadataKey = recordMessage({
  key: 10,
  name: 'ShareGroupMemberMetadataKey',
  versions: [0, 0],
  flexibleFrom: Infinity,
  type: struct({
    groupId: string,
    memberId: string,
  }),
});
export type ShareGroupMemberMetadataKey = Decoded<typeof ShareGroupMemberMetadataKey>;

/** The member's metadata and subscription. */
export const ShareGroupMemberMetadataValue = recordMessage({
  key: 10,
  name: 'ShareGroupMemberMetadataValue',
  versions: [0, 0],
  flexibleFrom: 0,
  type: struct({
    rackId: nullable(string),
    clientId: string,
    clientHost: string,
    subscribedTopicNames: array(string),
  }),
});

/** The key of a group's metadata. */
export const ShareGroupMetadataKey = recordMessage({
  key: 11,
  name: 'ShareGroupMetadataKey',
  versions: [0, 0],
  flexibleFrom: Infinity,
  type: struct({
    groupId: string,
  }),
});

/** The group’s epoch. */
export const ShareGroupMetadataValue = recordMessage({
  key: 11,
  name: 'ShareGroupMetadataValue',
  versions: [0, 0],
  flexibleFrom: 0,
  type: struct({
    epoch: int32,
    metadataHash: int64,
  }),
});

/** The key of a group's share partition metadata. */
export const ShareGroupStatePartitionMetadataKey = recordMessage({
  key: 15,
  name: 'ShareGroupStatePartitionMetadataKey',
  versions: [0, 0],
  flexibleFrom: Infinity,
  type: struct({
    groupId: string,
  }),
});

const topicPartitionsInfo = struct({
  topicId: uuid,
  topicName: string,
  partitions: array(int32),
});

const topicInfo = struct({
  topicId: uuid,
  topicName: string,
});

/** The share partitions whose state is initialized, initializing or being deleted. */
export const ShareGroupStatePartitionMetadataValue = recordMessage({
  key: 15,
  name: 'ShareGroupStatePartitionMetadataValue',
  versions: [0, 0],
  flexibleFrom: 0,
  type: struct({
    initializingTopics: array(topicPartitionsInfo),
    initializedTopics: array(topicPartitionsInfo),
    deletingTopics: array(topicInfo),
  }),
});

/** The key of a member's target assignment. */
export const ShareGroupTargetAssignmentMemberKey = recordMessage({
  key: 13,
  name: 'ShareGroupTargetAssignmentMemberKey',
  versions: [0, 0],
  flexibleFrom: Infinity,
  type: struct({
    groupId: string,
    memberId: string,
  }),
});

/** The member's target assignment. */
export const ShareGroupTargetAssignmentMemberValue = recordMessage({
  key: 13,
  name: 'ShareGroupTargetAssignmentMemberValue',
  versions: [0, 0],
  flexibleFrom: 0,
  type: struct({
    topicPartitions: array(
      struct({
        topicId: uuid,
        partitions: array(int32),
      }),
    ),
  }),
});

/** The key of a group's target assignment metadata. */
export const ShareGroupTargetAssignmentMetadataKey = recordMessage({
  key: 12,
  name: 'ShareGroupTargetAssignmentMetadataKey',
  versions: [0, 0],
  flexibleFrom: Infinity,
  type: struct({
    groupId: string,
  }),
});

/** The epoch of the target assignment. */
export const ShareGroupTargetAssignmentMetadataValue = recordMessage({
  key: 12,
  name: 'ShareGroupTargetAssignmentMetadataValue',
  versions: [0, 0],
  flexibleFrom: 0,
  type: struct({
    assignmentEpoch: int32,
    assignmentTimestamp: tagged(0, int64, 0n),
  }),
});
