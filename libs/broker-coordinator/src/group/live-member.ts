import type { Reply } from '../state-machine.js';
import type { StoredMember } from './group-records.js';
import type { JoinAnswer, JoinRequest, MemberLease, MemberProtocol, SyncAnswer } from './requests.js';

/** A member that has missed a rebalance, and kept its partitions. See `absenceOf`. */
export interface Absence {
  /** The last generation that it joined. Its requests name this one. */
  readonly generation: number;
  /** What the leader receives as its metadata. */
  readonly subscription: Uint8Array;
  /** It replaces the leader's assignment. */
  readonly assignment: Uint8Array;
}

/** The in-memory state of a member: its latest metadata and its parked requests. */
export interface LiveMember {
  readonly memberId: string;
  readonly instanceId: string | null;
  readonly clientId: string;
  readonly clientHost: string;
  protocols: readonly MemberProtocol[];
  sessionTimeoutMs: number;
  rebalanceTimeoutMs: number;
  /** Its first JoinGroup has no response yet. It sends no heartbeats, and a parked request does not keep it alive. */
  isNew: boolean;
  /** When its session expires, in monotonic time. Undefined while it waits for a response from the coordinator. */
  sessionDeadlineMs: number | undefined;
  /** With its end, and the time at which an overdue member was last seen connected. Both are monotonic. */
  lease?: (MemberLease & { untilMs: number; connectedMs: number; isOverdue: boolean }) | undefined;
  absence?: Absence | undefined;
  awaitingJoin: Reply<JoinAnswer> | undefined;
  awaitingSync: Reply<SyncAnswer> | undefined;
}

export function memberOfRequest(memberId: string, request: JoinRequest): LiveMember {
  return {
    memberId,
    instanceId: request.instanceId,
    clientId: request.clientId,
    clientHost: request.clientHost,
    protocols: request.protocols,
    sessionTimeoutMs: request.sessionTimeoutMs,
    rebalanceTimeoutMs: request.rebalanceTimeoutMs,
    isNew: true,
    sessionDeadlineMs: undefined,
    awaitingJoin: undefined,
    awaitingSync: undefined,
  };
}

/** Restores a member after a restart, with a full session timeout. */
export function memberOfStored(stored: StoredMember, protocol: string, nowMs: number): LiveMember {
  return {
    memberId: stored.memberId,
    instanceId: stored.instanceId,
    clientId: stored.clientId,
    clientHost: stored.clientHost,
    protocols: [{ name: protocol, metadata: stored.subscription }],
    sessionTimeoutMs: stored.sessionTimeoutMs,
    rebalanceTimeoutMs: stored.rebalanceTimeoutMs === -1 ? stored.sessionTimeoutMs : stored.rebalanceTimeoutMs,
    isNew: false,
    sessionDeadlineMs: nowMs + stored.sessionTimeoutMs,
    awaitingJoin: undefined,
    awaitingSync: undefined,
  };
}

const NO_METADATA = new Uint8Array(0);

/** Returns the member's metadata for `protocol`. */
export function metadataFor(member: LiveMember, protocol: string | null): Uint8Array {
  return member.protocols.find(({ name }) => name === protocol)?.metadata ?? NO_METADATA;
}

/** Returns the total size of the protocol names and metadata. */
export function protocolBytes(protocols: readonly MemberProtocol[]): number {
  let total = 0;
  for (const { name, metadata } of protocols) total += name.length + metadata.byteLength;
  return total;
}
