import { api } from '../api.js';
import { array, int16, int32, nullable, string, struct, tagged } from '../schema.js';

/** The members that one request may name. */
export const GROUP_HEARTBEAT_MEMBERS_MAX = 1_000;

const member = struct({
  /** Identifies the member's result, because results may be in any order. */
  index: int32,
  groupId: string,
  generationId: int32,
  memberId: string,
  groupInstanceId: nullable(string),
  /** How long the member may be silent while this connection is open. It never shortens the session. 0: no lease. */
  leaseMs: int32,
});

const request = struct({
  /** A member whose result is not ready after this time gets REQUEST_TIMED_OUT, so that it does not delay the others. */
  timeoutMs: int32,
  members: array(member),
  /**
   * With members, it asks the broker to keep them as this connection's set. Without, it stands for their heartbeats.
   * 0: no set.
   */
  setId: tagged(0, int32),
});

const response = struct({
  throttleTimeMs: int32,
  results: array(struct({ index: int32, errorCode: int16 })),
  /** The request's, if the broker has renewed the whole set and keeps it. Otherwise the client must name the members. */
  setId: tagged(0, int32),
});

/**
 * GroupHeartbeat (30070): the Heartbeat (12) of any number of classic group members. It can also keep a member in its
 * group while its process is blocked.
 */
export const GroupHeartbeat = api({
  key: 30070,
  name: 'GroupHeartbeat',
  versions: [0, 0],
  flexibleFrom: 0,
  request,
  response,
});
