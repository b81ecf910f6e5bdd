// Records of __consumer_offsets: groups of the consumer protocol (KIP-848).
// On disk: a key is an int16 with the table’s key, then the body; a value is an int16 version, then the body.
import { recordMessage } from '../api.js';
import {
  type Decoded,
  array,
  bytes,
  int32,
  int64,
  int8,
  nullable,
  string,
  struct,
  tagged,
  uuid,
  withDefault,
} from '../schema.js';

/** The key of a member's current assignment. */
export const ConsumerGroupCurrentMemberAssignmentKey = recordMessage({
  key: 8,
  name: 'ConsumerGroupCurrentMemberAssignmentKey',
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
  assignmentEpochs: tagged(0, nullable(array(int32))),
});

/** The member's assigned partitions and those pending revocation. */
export const ConsumerGroupCurrentMemberAssignmentValue = recordMessage({
  key: 8,
  name: 'ConsumerGroupCurrentMemberAssignmentValue',
  versions: [0, 0],
  flexibleFrom: 0,
  type: struct({
    memberEpoch: int32,
    previousMemberEpoch: int32,
    state: int8,
    assignedPartitions: array(topicPartitions),
    partitionsPendingRevocation: array(topicPartitions),
  }),
});
export type ConsumerGroupCurrentMemberAssignmentValue = Decoded<typeof ConsumerGroupCurrentMemberAssignmentValue>;

/** The key of a member's metadata. */
export const ConsumerGroupMemberMetadataKey = recordMessage({
  key: 5,
  name: 'ConsumerGroupMemberMetadataKey',
  versions: [0, 0],
  flexibleFrom: Infinity,
  type: struct({
    groupId: string,
    memberId: string,
  }),
});

/** The member's metadata and subscription. */
export const ConsumerGroupMemberMetadataValue = recordMessage({
  key: 5,
  name: 'ConsumerGroupMemberMetadataValue',
  versions: [0, 0],
  flexibleFrom: 0,
  type: struct({
    instanceId: nullable(string),
    rackId: nullable(string),
    clientId: string,
    clientHost: string,
    subscribedTopicNames: array(string),
    subscribedTopicRegex: nullable(string),
    rebalanceTimeoutMs: withDefault(int32, -1),
    serverAssignor: nullable(string),
    classicMemberMetadata: tagged(
      0,
      nullable(
        struct({
          sessionTimeoutMs: int32,
          supportedProtocols: array(
            struct({
              name: string,
              metadata: bytes,
            }),
          ),
        }),
      ),
    ),
  }),
});

/** The key of a group's metadata. */
export const ConsumerGroupMetadataKey = recordMessage({
  key: 3,
  name: 'ConsumerGroupMetadataKey',
  versions: [0, 0],
  flexibleFrom: Infinity,
  type: struct({
    groupId: string,
  }),
});

/** The group’s epoch. */
export const ConsumerGroupMetadataValue = recordMessage({
  key: 3,
  name: 'ConsumerGroupMetadataValue',
  versions: [0, 0],
  flexibleFrom: 0,
  type: struct({
    epoch: int32,
    metadataHash: tagged(0, int64, 0n),
  }),
});

/** The key of a subscribed regular expression. */
export const ConsumerGroupRegularExpressionKey = recordMessage({
  key: 16,
  name: 'ConsumerGroupRegularExpressionKey',
  versions: [0, 0],
  flexibleFrom: Infinity,
  type: struct({
    groupId: string,
    regularExpression: string,
  }),
});

/** The topics that the regular expression matched. */
export const ConsumerGroupRegularExpressionValue = recordMessage({
  key: 16,
  name: 'ConsumerGroupRegularExpressionValue',
  versions: [0, 0],
  flexibleFrom: 0,
  type: struct({
    topics: array(string),
    version: int64,
    timestamp: int64,
  }),
});

/** The key of a member's target assignment. */
export const ConsumerGroupTargetAssignmentMemberKey = recordMessage({
  key: 7,
  name: 'ConsumerGroupTargetAssignmentMemberKey',
  versions: [0, 0],
  flexibleFrom: Infinity,
  type: struct({
    groupId: string,
    memberId: string,
  }),
});

/** The member's target assignment. */
export const ConsumerGroupTargetAssignmentMemberValue = recordMessage({
  key: 7,
  name: 'ConsumerGroupTargetAssignmentMemberValue',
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
export const ConsumerGroupTargetAssignmentMetadataKey = recordMessage({
  key: 6,
  name: 'ConsumerGroupTargetAssignmentMetadataKey',
  versions: [0, 0],
  flexibleFrom: Infinity,
  type: struct({
    groupId: string,
  }),
});

/** The epoch of the target assignment. */
export const ConsumerGroupTargetAssignmentMetadataValue = recordMessage({
  key: 6,
  name: 'ConsumerGroupTargetAssignmentMetadataValue',
  versions: [0, 0],
  flexibleFrom: 0,
  type: struct({
    assignmentEpoch: int32,
    assignmentTimestamp: tagged(0, int64, 0n),
  }),
});
