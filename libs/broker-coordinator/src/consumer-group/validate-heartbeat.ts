import { printable } from '@trunkline/kernel';
import { STATIC_LEAVE_EPOCH } from './consumer-records.js';
import type { ConsumerHeartbeatFailure, ConsumerHeartbeatRequest } from './consumer-requests.js';

/** In UTF-16 units. A record holds at most 32,767 bytes of each string, and a unit takes up to three. */
export const ID_LENGTH_MAX = 10_000;

/** Validates the fields of a ConsumerGroupHeartbeat that do not depend on the group. */
export function validateHeartbeat(
  request: ConsumerHeartbeatRequest,
  assignors: readonly string[],
): ConsumerHeartbeatFailure | undefined {
  const message = invalidId(request) ?? invalidForEpoch(request);
  if (message !== undefined) return { error: 'INVALID_REQUEST', message };
  if (request.assignor === null || assignors.includes(request.assignor)) return undefined;
  return {
    error: 'UNSUPPORTED_ASSIGNOR',
    message: `Assignor ${printable(request.assignor, 100)} is not supported; use one of ${assignors.join(', ')}`,
  };
}

function invalidId({ groupId, memberId, instanceId, rackId }: ConsumerHeartbeatRequest): string | undefined {
  const ids = [
    ['member id', memberId],
    ['group id', groupId],
    ['instance id', instanceId],
    ['rack id', rackId],
  ] as const;
  for (const [name, id] of ids) {
    if (id === null) continue;
    if (id.length > ID_LENGTH_MAX) return `The ${name} must not be longer than ${ID_LENGTH_MAX} characters`;
    if (id.trim() === '') return `The ${name} must not be empty`;
  }
  return undefined;
}

function invalidForEpoch(request: ConsumerHeartbeatRequest): string | undefined {
  const { memberEpoch, rebalanceTimeoutMs } = request;
  if (memberEpoch < STATIC_LEAVE_EPOCH) return `Member epoch ${memberEpoch} is invalid`;
  if (request.topicNames?.some((name) => name.length > ID_LENGTH_MAX) === true) return 'A topic name is too long';
  if (request.clientId.length > ID_LENGTH_MAX) return 'The client id is too long';
  if (rebalanceTimeoutMs < -1) return 'The rebalance timeout must not be negative';
  if (memberEpoch === STATIC_LEAVE_EPOCH && request.instanceId === null) {
    return 'A member that leaves with epoch -2 must have an instance id';
  }
  if (memberEpoch !== 0) return undefined;
  if (rebalanceTimeoutMs === -1) return 'A joining member must send its rebalance timeout';
  if (request.owned?.length !== 0) return 'A joining member must send an empty list of owned partitions';
  if (request.topicNames === null && request.regex === null) {
    return 'A joining member must send topic names or a regular expression';
  }
  return undefined;
}
