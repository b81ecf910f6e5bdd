import type { MemberLease } from '@trunkline/broker-coordinator';
import { ApiError, type Clock } from '@trunkline/kernel';
import {
  GROUP_HEARTBEAT_MEMBERS_MAX,
  GroupHeartbeat,
  type RequestOf,
  type ResponseOf,
  errorCode,
} from '@trunkline/kafka-protocol';
import { requireRange } from '../../core/require-range.js';
import { queueOfGroup } from '../../groups/workers-group.js';
import { handler } from '../../server/handler.js';
import { IN_PROCESS_HOST } from '../../server/in-process-link.js';
import { type RequestContext, wasClosedForSilence } from '../../server/request-context.js';
import { LARGE_ELEMENT_HEAP_BYTES } from '../../server/request-limits.js';
import { type HeartbeatDependencies, submitHeartbeat } from './12-heartbeat.js';

interface Dependencies extends HeartbeatDependencies {
  readonly clock: Clock;
}

type Member = RequestOf<typeof GroupHeartbeat>['members'][number];

/** Limits the memory of a connection's set. It allows for about 500 members with ordinary names. */
const SET_TEXT_LENGTH_MAX = 65_536;

/** The latest set of each connection. */
const keptSets = new WeakMap<RequestContext['closed'], { readonly id: number; readonly members: readonly Member[] }>();

/**
 * GroupHeartbeat (30070), Trunkline's extension: the heartbeats of several members, each of which may be tied to the
 * connection. Success confirms that a member owns its partitions, so a coordinator that is loading reports an error,
 * unlike with Heartbeat.
 */
export const groupHeartbeat = handler<typeof GroupHeartbeat, Dependencies>({
  api: GroupHeartbeat,
  elementHeapBytes: LARGE_ELEMENT_HEAP_BYTES,
  handle({ members, timeoutMs, setId }, components, context) {
    requireRange('the number of members', members.length, 0, GROUP_HEARTBEAT_MEMBERS_MAX);
    if (timeoutMs <= 0) throw new ApiError('INVALID_REQUEST', `timeoutMs must be positive, got ${timeoutMs}`);
    const kept = keptSets.get(context.closed);
    if (members.length === 0) {
      const isRenewed = kept?.id === setId && renewAll(kept.members, components, context);
      return { throttleTimeMs: 0, results: [], setId: isRenewed ? setId : 0 };
    }
    if (!renewAll(members, components, context)) return submitAll(members, timeoutMs, components, context);
    const isKept = setId !== 0 && textLengthOf(members) <= SET_TEXT_LENGTH_MAX;
    if (isKept) keptSets.set(context.closed, { id: setId, members });
    const results = members.map(({ index }) => ({ index, errorCode: 0 }));
    return { throttleTimeMs: 0, results, setId: isKept ? setId : 0 };
  },
  failed: ({ members }, error) => ({
    throttleTimeMs: 0,
    results: members.map(({ index }) => ({ index, errorCode: errorCode(error.code) })),
  }),
});

/** Returns false unless every member is in a stable group. Submitting the heartbeats then finds the reasons. */
function renewAll(members: readonly Member[], components: Dependencies, context: RequestContext): boolean {
  const { clock, groups, metadata } = components;
  const now = { wallMs: clock.nowMs(), monotonicMs: clock.monotonicMs() };
  try {
    return members.every((member) => {
      const { groupId, generationId: generation, memberId, groupInstanceId: instanceId } = member;
      // The authorization rule does not see the members of a kept set.
      if (context.access?.allows('Read', 'Group', groupId) === false) return false;
      if (queueOfGroup(groupId, metadata.image) !== undefined) return false;
      const shard = groups.shardOf(groupId);
      const claim = { groupId, generation, memberId, instanceId, lease: leaseOf(member, context) };
      return shard.isSettled(groupId) && shard.machine.renew(claim, now);
    });
  } catch (reason) {
    if (reason instanceof ApiError) return false;
    throw reason;
  }
}

function textLengthOf(members: readonly Member[]): number {
  return members.reduce(
    (sum, each) => sum + each.groupId.length + each.memberId.length + (each.groupInstanceId?.length ?? 0),
    0,
  );
}

async function submitAll(
  members: readonly Member[],
  timeoutMs: number,
  components: Dependencies,
  context: RequestContext,
): Promise<ResponseOf<typeof GroupHeartbeat>> {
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
  return { throttleTimeMs: 0, results, setId: 0 };
}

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
