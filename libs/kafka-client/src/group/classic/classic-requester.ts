import { type AnyApi, GroupHeartbeat, Heartbeat, JoinGroup, LeaveGroup, SyncGroup } from '@trunkline/kafka-protocol';
import type { BrokerResponse, BodyOf, Cluster, ConnectionName } from '../../cluster/cluster.js';
import { KafkaError } from '../../error.js';
import type { ClassicRequest, ClassicResponse } from './classic-requests.js';
import type { GroupSettings } from '../group-options.js';
import { HeartbeatBatcher } from './heartbeat-batcher.js';
import type { RepeatedHeartbeat } from './heartbeat-repeater.js';
import { type MemberHeartbeat, errorCodeAt } from './heartbeat-results.js';
import type { SessionLease } from './session-lease.js';
import { assignedIn, peersOf, protocolsOf, runAssignor } from './subscription.js';
import type { GroupTopics } from '../group-topics.js';

const PROTOCOL_TYPE = 'consumer';
/** The first versions that support static members. */
const STATIC_SINCE = { join: 5, sync: 3, heartbeat: 3 } as const;
/** How long a coordinator lookup may take before the member records an error and looks again. */
export const LOOKUP_TIMEOUT_MS = 3_000;
/** A short timeout for LeaveGroup, so that it does not delay shutdown. */
const LEAVE_TIMEOUT_MS = 5_000;

type HeartbeatRequest = Extract<ClassicRequest, { api: 'heartbeat' | 'sync' }>;

/** Sends a classic member's requests and translates the responses for its state machine. It makes no decisions. */
export class ClassicRequester {
  readonly #batcher: HeartbeatBatcher;
  /** Whether the coordinator served GroupHeartbeat at the last check. */
  #hasGroupHeartbeat = false;
  #hasOwnConnection = false;
  #requestCount = 0;
  #hasLeft = false;
  #isClosed = false;

  constructor(
    private readonly cluster: Cluster,
    private readonly settings: GroupSettings,
    private readonly topics: GroupTopics,
    /** For the requests that the coordinator holds, which would block others. It closes once heartbeats are batched. */
    private readonly connectionName: ConnectionName,
    private readonly member: Omit<RepeatedHeartbeat, 'heartbeat'>,
    private readonly lease?: SessionLease,
  ) {
    this.#batcher = HeartbeatBatcher.of(cluster);
  }

  close(): void {
    this.#isClosed = true;
    this.#requestCount += 1;
    this.#batcher.remove(this.member, this.lease !== undefined && !this.#hasLeft);
  }

  send(request: ClassicRequest): Promise<ClassicResponse> {
    this.#requestCount += 1;
    switch (request.api) {
      case 'join':
        return this.#join(request);
      case 'assign':
        return this.#assign(request);
      case 'sync':
        return this.#sync(request);
      case 'heartbeat':
        return this.#heartbeat(request);
      case 'leave':
        return this.#leave(request);
    }
  }

  async #join(request: Extract<ClassicRequest, { api: 'join' }>): Promise<ClassicResponse> {
    const { groupId, assignors, rack } = this.settings;
    await this.#negotiate(request.timeoutMs);
    const { sessionTimeoutMs, rebalanceTimeoutMs } = this.lease?.timeouts ?? this.settings;
    const body = {
      groupId,
      sessionTimeoutMs,
      rebalanceTimeoutMs,
      memberId: request.memberId,
      protocolType: PROTOCOL_TYPE,
      protocols: protocolsOf(assignors, this.topics.subscribed, rack, request),
      reason: request.reason.slice(0, 255),
      ...this.#instance,
    };
    const { body: response } = await this.#call(JoinGroup, body, this.#heldMs(request), STATIC_SINCE.join);
    if (response.errorCode === INVALID_SESSION_TIMEOUT && this.lease?.shorten() === true)
      return await this.#join(request);
    const isIdOnly = response.errorCode === MEMBER_ID_REQUIRED;
    if (!isIdOnly) this.#check(response.errorCode, 'join');
    return {
      api: 'join',
      isIdOnly,
      memberId: response.memberId,
      generation: response.generationId,
      protocolName: response.protocolName ?? '',
      leader: response.leader,
      skipAssignment: response.skipAssignment,
      peers: response.members,
    };
  }

  async #assign(request: Extract<ClassicRequest, { api: 'assign' }>): Promise<ClassicResponse> {
    const peers = peersOf(request.peers);
    const topicsToAssign = await this.topics.lead(peers.flatMap(({ topics }) => topics));
    return {
      api: 'assign',
      assignments: runAssignor(this.settings.assignors, request.protocolName, peers, topicsToAssign),
    };
  }

  async #sync(request: Extract<ClassicRequest, { api: 'sync' }>): Promise<ClassicResponse> {
    const body = {
      groupId: this.settings.groupId,
      generationId: request.generation,
      memberId: request.memberId,
      protocolType: PROTOCOL_TYPE,
      protocolName: request.protocolName,
      assignments: request.assignments,
      ...this.#instance,
    };
    const [, { body: response }] = await Promise.all([
      // The first handler may block before the first regular heartbeat. The sync reports any error code.
      this.lease?.isSupported === true ? this.#sendGroupHeartbeat(request) : undefined,
      this.#call(SyncGroup, body, this.#heldMs(request), STATIC_SINCE.sync),
    ]);
    this.#check(response.errorCode, 'sync');
    return { api: 'sync', assigned: assignedIn(response.assignment) };
  }

  /** With GroupHeartbeat, the request stays pending and is repeated for as long as the coordinator accepts it. */
  async #heartbeat(request: HeartbeatRequest): Promise<ClassicResponse> {
    const requestNumber = this.#requestCount;
    const isLatest = (): boolean => requestNumber === this.#requestCount && !this.#isClosed;
    let errorCode: number | undefined;
    while (errorCode === undefined && this.#hasGroupHeartbeat) {
      errorCode = await this.#shareHeartbeats(request, isLatest);
      // The member has ended, or a join is using its connection. The state machine ignores the result.
      if (!isLatest() || (errorCode === undefined && !this.member.mayRepeat(this.#nowMs())))
        throw new KafkaError('ABORTED', 'the heartbeat was superseded');
    }
    if (errorCode === undefined || errorCode === REQUEST_TIMED_OUT) errorCode = await this.#sendHeartbeat(request);
    this.#check(errorCode, 'heartbeat');
    return { api: 'heartbeat' };
  }

  /** Resolves with the first error code, or with undefined once the request, its lease or its route may have changed. */
  async #shareHeartbeats(request: HeartbeatRequest, isLatest: () => boolean): Promise<number | undefined> {
    const { cluster, member, lease } = this;
    const { coordinatorChanges } = cluster;
    const nodeId = await this.#coordinator(request.timeoutMs);
    if (!isLatest()) return undefined;
    const heartbeat = this.#heartbeatOf(request);
    const errorCode = await this.#batcher.send(member, nodeId, heartbeat, request.timeoutMs);
    if (errorCode !== 0 || !isLatest()) return errorCode;
    if (this.#hasOwnConnection) cluster.closeConnections(this.connectionName);
    this.#hasOwnConnection = false;
    member.accepted(this.#nowMs());
    const repeated: RepeatedHeartbeat = {
      heartbeat,
      mayRepeat: (nowMs) =>
        isLatest() &&
        cluster.coordinatorChanges === coordinatorChanges &&
        (lease?.leaseMs ?? 0) === heartbeat.leaseMs &&
        member.mayRepeat(nowMs),
      accepted: (nowMs) => {
        if (isLatest()) member.accepted(nowMs);
      },
    };
    return await this.#batcher.repeat(member, repeated, this.settings.heartbeatMs);
  }

  /** Sends a heartbeat on the member's own connection, and returns the error code. */
  async #sendHeartbeat(request: HeartbeatRequest): Promise<number> {
    const { generation, memberId, timeoutMs } = request;
    await this.#negotiate(timeoutMs);
    if (this.#hasGroupHeartbeat) return await this.#sendGroupHeartbeat(request);
    const body = { groupId: this.settings.groupId, generationId: generation, memberId, ...this.#instance };
    return (await this.#call(Heartbeat, body, timeoutMs, STATIC_SINCE.heartbeat)).body.errorCode;
  }

  async #sendGroupHeartbeat(request: HeartbeatRequest): Promise<number> {
    const body = { timeoutMs: request.timeoutMs, members: [{ index: 0, ...this.#heartbeatOf(request) }] };
    return errorCodeAt((await this.#call(GroupHeartbeat, body, request.timeoutMs, 0)).body.results, 0);
  }

  #heartbeatOf({ generation, memberId }: HeartbeatRequest): MemberHeartbeat {
    const { groupId, instanceId: groupInstanceId = null } = this.settings;
    return { groupId, generationId: generation, memberId, groupInstanceId, leaseMs: this.lease?.leaseMs ?? 0 };
  }

  /** Apache Kafka lacks GroupHeartbeat. On an open connection, this check sends nothing. */
  async #negotiate(timeoutMs: number): Promise<void> {
    const nodeId = await this.#coordinator(timeoutMs);
    this.#hasOwnConnection = true;
    try {
      await this.cluster.versionOf(nodeId, GroupHeartbeat, { timeoutMs, connectionName: this.connectionName });
      this.#hasGroupHeartbeat = true;
    } catch (reason) {
      if (!isUnsupported(reason)) throw reason;
      this.#hasGroupHeartbeat = false;
      this.#batcher.remove(this.member, false);
    }
    if (this.lease !== undefined) this.lease.isSupported = this.#hasGroupHeartbeat;
  }

  /** The timeout of a join or sync, plus the time that the lease adds to a rebalance. */
  #heldMs({ timeoutMs }: { readonly timeoutMs: number }): number {
    return timeoutMs + (this.lease?.timeouts ?? this.settings).rebalanceTimeoutMs - this.settings.rebalanceTimeoutMs;
  }

  async #leave({ memberId }: Extract<ClassicRequest, { api: 'leave' }>): Promise<ClassicResponse> {
    const { groupId } = this.settings;
    const body = (version: number) =>
      version < 3 ? { groupId, memberId } : { groupId, members: [{ memberId, reason: 'the member is closing' }] };
    const coordinator = { kind: 'coordinator', type: 'group', key: groupId } as const;
    const { body: response } = await this.cluster.request(coordinator, LeaveGroup, body, {
      timeoutMs: LEAVE_TIMEOUT_MS,
    });
    this.#check(response.errorCode, 'leave');
    for (const { errorCode } of response.members) this.#check(errorCode, 'leave');
    this.#hasLeft = true;
    return { api: 'leave' };
  }

  get #instance(): { groupInstanceId?: string } {
    const { instanceId } = this.settings;
    return instanceId === undefined ? {} : { groupInstanceId: instanceId };
  }

  /**
   * Sends a request to the currently known coordinator. A slow lookup fails early, because the state machine must track
   * the time without contact. The request itself, if it is a join, may be held for minutes.
   */
  async #call<A extends AnyApi>(
    api: A,
    body: BodyOf<A>,
    timeoutMs: number,
    staticSince: number,
  ): Promise<BrokerResponse<A>> {
    const nodeId = await this.#coordinator(timeoutMs);
    this.#hasOwnConnection = true;
    const versionMin = this.settings.instanceId === undefined ? {} : { versionMin: staticSince };
    return await this.cluster.request({ kind: 'node', nodeId }, api, body, {
      timeoutMs,
      connectionName: this.connectionName,
      ...versionMin,
    });
  }

  #coordinator(timeoutMs: number): Promise<number> {
    return this.cluster.coordinator('group', this.settings.groupId, {
      timeoutMs: Math.min(timeoutMs, LOOKUP_TIMEOUT_MS),
    });
  }

  #nowMs(): number {
    return this.cluster.ports.clock.monotonicMs();
  }

  #check(errorCode: number, what: string): void {
    if (errorCode === 0) return;
    const { groupId, instanceId } = this.settings;
    const fenced =
      instanceId === undefined
        ? undefined
        : `another member has the instance id ${instanceId}; instance ids must be unique`;
    const advice = errorCode === FENCED_INSTANCE_ID ? fenced : undefined;
    KafkaError.check(errorCode, `group ${groupId}`, `the coordinator rejected the ${what} request`, advice);
  }
}

const REQUEST_TIMED_OUT = 7;
const INVALID_SESSION_TIMEOUT = 26;
const MEMBER_ID_REQUIRED = 79;
const FENCED_INSTANCE_ID = 82;

function isUnsupported(reason: unknown): boolean {
  return reason instanceof KafkaError && reason.is('UNSUPPORTED_BROKER');
}
