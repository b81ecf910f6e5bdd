import type { MemberLease } from '@trunkline/coordinator';
import { ApiError, type Clock } from '@trunkline/kernel';
import { GROUP_HEARTBEAT_MEMBERS_MAX, GroupHeartbeat, type RequestOf, errorCode } from '@trunkline/protocol';
import { requireRange } from '../../core/require-range.js';
import { handler } from '../../server/handler.js';
import { IN_PROCESS_HOST } from '../../server/in-process-link.js';
import { type RequestContext, wasClosedForSilence } from '../../server/request-context.js';
import { LARGE_ELEMENT_HEAP_BYTES } from '../../server/request-limits.js';
import { type HeartbeatDependencies, submitHeartbeat } from './12-heartbeat.js';

interface Dependencies extends HeartbeatDependencies {
  readonly clock: Clock;
}

type Member = RequestOf<typeof GroupHeartbeat>['members'][number];

/**
 * GroupHeartbeat (30070), Trunkline's extension: the heartbeats of several members, each of which may be tied to the
 * connection. Success confirms that a member owns its partitions, so a coordinator that is loading reports an error,
 * unlike with Heartbeat.
 */
export const groupHeartbeat = handler<typeof GroupHeartbeat, Dependencies>({
  api: GroupHeartbeat,
  elementHeapBytes: LARGE_ELEMENT_HEAP_BYTES,
  async handle({ members, timeoutMs }, components, context) {
    requireRange('the number of members', members.length, 0, GROUP_HEARTBEAT_MEMBERS_MAX);
    if (timeoutMs <= 0) throw new ApiError('INVALID_REQUEST', `timeoutMs must be positive, got ${timeoutMs}`);
    const results = members.map(({ index }) => ({ index, errorCode: errorCode('REQUEST_TIMED_OUT') }));
    const submitted = members.map(async (member, at) => {
      results[at]!.errorCode = await errorCodeOf(member, components, context);
    });
    // A heartbeat waits for the pending writes of its group, which must not delay the members of other groups.
    await new Promise((resolve, reject) => {
      const timer = components.clock.after(timeoutMs, () => resolve(undefined));
      void Promise.all(submitted)
        .then(resolve, reject)
        .then(() => timer.cancel());
    });
    return { throttleTimeMs: 0, results };
  },
  failed: ({ members }, error) => ({
    throttleTimeMs: 0,
    results: members.map(({ index }) => ({ index, errorCode: errorCode(error.code) })),
  }),
});

async function errorCodeOf(member: Member, components: Dependencies, context: RequestContext): Promise<number> {
  try {
    return errorCode(await submitHeartbeat(member, components, leaseOf(member, context)));
  } catch (reason) {
    if (reason instanceof ApiError) return errorCode(reason.code);
    throw reason;
  }
}

function leaseOf({ leaseMs }: Member, { clientHost, closed }: RequestContext): MemberLease | undefined {
  if (leaseMs < 0) throw new ApiError('INVALID_REQUEST', `leaseMs must not be negative, got ${leaseMs}`);
  if (leaseMs === 0) return undefined;
  const isInProcess = clientHost === `/${IN_PROCESS_HOST}`;
  return {
    durationMs: isInProcess ? Infinity : leaseMs,
    // Without a limit, a closed connection must not count as open.
    isConnected: () => !closed.aborted || (!isInProcess && wasClosedForSilence({ closed })),
  };
}
