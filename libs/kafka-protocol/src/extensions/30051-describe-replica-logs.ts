import { api } from '../api.js';
import { array, bool, float64, int16, int32, int64, struct, tagged, uuid, withDefault } from '../schema.js';

const request = struct({ partitions: array(struct({ topicId: uuid, partition: int32 })) });

const response = struct({
  errorCode: int16,
  brokerEpoch: withDefault(int64, -1n),
  /** Omits the partitions that have no usable log on this broker. */
  logs: array(
    struct({
      topicId: uuid,
      partition: int32,
      /** The current leader epoch, as the replica knows it. */
      leaderEpoch: int32,
      startOffset: float64,
      endOffset: float64,
      /** The latest leader epochs that have records, newest first. */
      epochs: array(struct({ epoch: int32, endOffset: float64 })),
      /** Whether the replica syncs before it acknowledges, and has no known damage. */
      isDurable: bool,
      /** Whether the log was left by a run that did not shut down cleanly. */
      hasCrashed: bool,
      /** The replica knows that its records below this offset were committed. */
      highWatermark: tagged(0, float64),
    }),
  ),
});

/** DescribeReplicaLogs (30051): the controller compares the logs of a leaderless partition (compare KIP-966). */
export const DescribeReplicaLogs = api({
  key: 30051,
  name: 'DescribeReplicaLogs',
  versions: [0, 0],
  flexibleFrom: 0,
  request,
  response,
});
