import { api } from '../api.js';
import { int16, int32, nullable, string, struct } from '../schema.js';

const request = struct({
  groupId: string,
  generationId: int32,
  memberId: string,
  groupInstanceId: nullable(string),
  /** How long the member may be silent while this connection is open. It never shortens the session. */
  leaseMs: int32,
});

const response = struct({ throttleTimeMs: int32, errorCode: int16 });

/** GroupHeartbeat (30070): a Heartbeat (12) that also keeps a member in its classic group while its process is blocked. */
export const GroupHeartbeat = api({
  key: 30070,
  name: 'GroupHeartbeat',
  versions: [0, 0],
  flexibleFrom: 0,
  request,
  response,
});
