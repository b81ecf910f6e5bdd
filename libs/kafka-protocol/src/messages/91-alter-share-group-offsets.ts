import { type RequestOf, api } from '../api.js';
import { array, bool, int16, int32, int64, nullable, string, struct, tagged, uuid, withDefault } from '../schema.js';

/**
 * AlterShareGroupOffsets (91): sets a share group’s start offsets.
 */

const request = struct({
  groupId: string,
  topics: array(
    struct({
      topicName: string,
      partitions: array(
        struct({
          partitionIndex: int32,
          startOffset: int64,
          /** Trunkline's extension, with `trunklineConvertTo`: the metadata of the commit. */
          trunklineMetadata: tagged(10_000, string),
        }),
      ),
    }),
  ),
  /** Trunkline's extension: `classic` changes the type of an empty group. Other brokers ignore it. */
  trunklineConvertTo: tagged(10_000, string),
  /** With `trunklineConvertTo`: the share state is not deleted, so that ReadShareProgress still returns it. */
  trunklineKeepState: tagged(10_001, bool),
});

const response = struct({
  throttleTimeMs: int32,
  errorCode: int16,
  errorMessage: withDefault(nullable(string), null),
  responses: array(
    struct({
      topicName: string,
      topicId: uuid,
      partitions: array(
        struct({
          partitionIndex: int32,
          errorCode: int16,
          errorMessage: withDefault(nullable(string), null),
        }),
      ),
    }),
  ),
});

/** AlterShareGroupOffsets (91): sets a share group’s start offsets. */
export const AlterShareGroupOffsets = api({
  key: 91,
  name: 'AlterShareGroupOffsets',
  versions: [0, 0],
  flexibleFrom: 0,
  request,
  response,
});
export type AlterShareGroupOffsetsRequest = RequestOf<typeof AlterShareGroupOffsets>;
