import { type RequestOf, api } from '../api.js';
import { array, bytes, ignorable, int16, int32, nullable, since, string, struct } from '../schema.js';

/**
 * SyncGroup (14): distributes the leader’s assignment to the members of a classic group.
 *
 * v3 static members.
 * v4 is flexible.
 * v5 protocol type and name are compared with the group’s.
 */

const request = struct({
  groupId: string,
  generationId: int32,
  memberId: string,
  groupInstanceId: since(3, nullable(string), null),
  protocolType: ignorable(since(5, nullable(string), null)),
  protocolName: ignorable(since(5, nullable(string), null)),
  assignments: array(
    struct({
      memberId: string,
      assignment: bytes,
    }),
  ),
});

const response = struct({
  throttleTimeMs: ignorable(since(1, int32)),
  errorCode: int16,
  protocolType: ignorable(since(5, nullable(string), null)),
  protocolName: ignorable(since(5, nullable(string), null)),
  assignment: bytes,
});

/** SyncGroup (14): distributes the leader’s assignment to the members of a classic group. */
export const SyncGroup = api({ key: 14, name: 'SyncGroup', versions: [0, 5], flexibleFrom: 4, request, response });
export type SyncGroupRequest = RequestOf<typeof SyncGroup>;
