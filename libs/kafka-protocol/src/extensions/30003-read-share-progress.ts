import { api } from '../api.js';
import { array, bool, bytes, int16, int32, int64, nullable, string, struct, withDefault } from '../schema.js';

const response = struct({
  errorCode: int16,
  errorMessage: nullable(string),
  /** The node that has the state, or -1 if this one does. The other fields are empty unless that node responds. */
  coordinatorId: withDefault(int32, -1),
  hasJournal: bool,
  /** -1 if the group has no position. */
  startOffset: int64,
  /** In the format of `packRanges`. */
  finished: bytes,
  /** What a lease journal has stored about unfinished records. `dueMs` is in milliseconds since 1970. */
  details: array(struct({ offset: int64, dueMs: int64, lostCount: int32, state: nullable(bytes) })),
});

/** ReadShareProgress (30003): what a share group has finished in one partition. Sent to any broker. */
export const ReadShareProgress = api({
  key: 30003,
  name: 'ReadShareProgress',
  versions: [0, 0],
  flexibleFrom: 0,
  request: struct({ groupId: string, topic: string, partition: int32 }),
  response,
});
