import { ApiError } from '@trunkline/kernel';
import { GroupHeartbeat, errorCode } from '@trunkline/protocol';
import { handler } from '../../server/handler.js';
import { IN_PROCESS_HOST } from '../../server/in-process-link.js';
import { wasClosedForSilence } from '../../server/request-context.js';
import { type HeartbeatDependencies, submitHeartbeat } from './12-heartbeat.js';

/**
 * GroupHeartbeat (30070), Trunkline's extension: a heartbeat that ties the member to its connection. Success confirms
 * that the member owns its partitions, so a coordinator that is loading reports an error, unlike with Heartbeat.
 */
export const groupHeartbeat = handler<typeof GroupHeartbeat, HeartbeatDependencies>({
  api: GroupHeartbeat,
  async handle(request, components, { clientHost, closed }) {
    if (request.leaseMs <= 0) throw new ApiError('INVALID_REQUEST', `leaseMs must be positive, got ${request.leaseMs}`);
    const isInProcess = clientHost === `/${IN_PROCESS_HOST}`;
    const error = await submitHeartbeat(request, components, {
      durationMs: isInProcess ? Infinity : request.leaseMs,
      // Without a limit, a closed connection must not count as open.
      isConnected: () => !closed.aborted || (!isInProcess && wasClosedForSilence({ closed })),
    });
    return { throttleTimeMs: 0, errorCode: errorCode(error) };
  },
  failed: (_request, error) => ({ throttleTimeMs: 0, errorCode: errorCode(error.code) }),
});
