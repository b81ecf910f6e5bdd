import { type RequestOf, type ResponseOf, api } from '../api.js';
import { array, bytes, int16, int32, int64, nullable, string, struct } from '../schema.js';

const request = struct({
  groupId: string,
  topic: string,
  partitions: array(
    struct({
      partition: int32,
      startOffset: int64,
      /** In the format of `packRanges`. */
      finished: bytes,
      /** `dueMs` is in milliseconds since 1970. */
      pending: array(struct({ offset: int64, dueMs: int64, lostCount: int32, state: nullable(bytes) })),
    }),
  ),
});

const response = struct({ errorCode: int16, errorMessage: nullable(string) });

/** LeaseReset (30001): replaces the progress of a share group without members. Sent to the group coordinator. */
export const LeaseReset = api({ key: 30001, name: 'LeaseReset', versions: [0, 0], flexibleFrom: 0, request, response });
export type LeaseResetRequest = RequestOf<typeof LeaseReset>;
export type LeaseResetResponse = ResponseOf<typeof LeaseReset>;
