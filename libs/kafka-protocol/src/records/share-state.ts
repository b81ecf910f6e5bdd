// Records of __share_group_state: the delivery state of share groups (KIP-932).
import { recordMessage } from '../api.js';
import { type Decoded, array, int16, int32, int64, int8, string, struct, tagged, uuid } from '../schema.js';

/** The key of a share partition's snapshot. */
export const ShareSnapshotKey = recordMessage({
  key: 0,
  name: 'ShareSnapshotKey',
  versions: [0, 0],
  flexibleFrom: Infinity,
  type: struct({
    groupId: string,
    topicId: uuid,
    partition: int32,
  }),
});

/** The full state of a share partition. */
export const ShareSnapshotValue = recordMessage({
  key: 0,
  name: 'ShareSnapshotValue',
  versions: [0, 0],
  flexibleFrom: 0,
  type: struct({
    snapshotEpoch: int32,
    stateEpoch: int32,
    leaderEpoch: int32,
    startOffset: int64,
    deliveryCompleteCount: tagged(0, int32, -1),
    createTimestamp: int64,
    writeTimestamp: int64,
    stateBatches: array(
      struct({
        firstOffset: int64,
        lastOffset: int64,
        deliveryState: int8,
        deliveryCount: int16,
      }),
    ),
  }),
});

/** The key of a share partition's update. */
export const ShareUpdateKey = recordMessage({
  key: 1,
  name: 'ShareUpdateKey',
  versions: [0, 0],
  flexibleFrom: Infinity,
  type: struct({
    groupId: string,
    topicId: uuid,
    partition: int32,
  }),
});

/** The changes since the share partition's last snapshot. */
export const ShareUpdateValue = recordMessage({
  key: 1,
  name: 'ShareUpdateValue',
  versions: [0, 0],
  flexibleFrom: 0,
  type: struct({
    snapshotEpoch: int32,
    leaderEpoch: int32,
    startOffset: int64,
    deliveryCompleteCount: tagged(0, int32, -1),
    stateBatches: array(
      struct({
        firstOffset: int64,
        lastOffset: int64,
        deliveryState: int8,
        deliveryCount: int16,
      }),
    ),
  }),
});
export type ShareUpdateValue = Decoded<typeof ShareUpdateValue>;
