import { invariant } from '@trunkline/kernel';
import type {
  AddRaftVoterRequest,
  MembershipRequest,
  RaftErrorCode,
  RemoveRaftVoterRequest,
  UpdateRaftVoterRequest,
  VoterChangeResponse,
} from './messages.js';
import type { ProgressTable } from './progress.js';
import type { Replica } from './replica.js';
import { sameEndpoints, type VoterSet } from './voters.js';

interface Pending {
  readonly ticket: number;
  readonly request: MembershipRequest;
  readonly untilMs: number;
  /** The offset of its VotersRecord. Undefined while the new voter catches up. */
  offset: number | undefined;
}

/** A change that is not committed after this many fetch timeouts gets a timeout response. It may be committed later. */
const COMMIT_FETCH_TIMEOUTS_MAX = 10;

/**
 * Handles voter changes. They run one at a time and affect one voter each, so that the old and new majorities overlap.
 * A change applies from the moment it is appended, and the next can start once it is committed. No change starts before
 * the first record of the leader's epoch is committed, because an older change could still be undone (Ongaro's erratum
 * of 2015).
 */
export class Membership {
  #pending: Pending | undefined;

  constructor(
    private readonly replica: Replica,
    private readonly progress: ProgressTable,
    private readonly isReady: () => boolean,
  ) {}

  get wakeAtMs(): number {
    return this.#pending?.untilMs ?? Number.POSITIVE_INFINITY;
  }

  handle(ticket: number, request: MembershipRequest): void {
    const message = this.#busyReason();
    if (message !== undefined) return this.#respond(ticket, request, 'REQUEST_TIMED_OUT', message);
    switch (request.api) {
      case 'add-raft-voter':
        return this.#add(ticket, request);
      case 'remove-raft-voter':
        return this.#remove(ticket, request);
      case 'update-raft-voter':
        return this.#update(ticket, request);
    }
  }

  /** Updates the leader's own endpoints in the voter set if they have changed. */
  updateSelf(): void {
    const { config, outline, self } = this.replica;
    const ownVoter = outline.voters.byId(self.id);
    if (ownVoter === undefined || config.endpoints.length === 0 || this.#busyReason() !== undefined) return;
    if (!outline.voters.has(self) || sameEndpoints(ownVoter.endpoints, config.endpoints)) return;
    this.#append(outline.voters.with({ ...ownVoter, endpoints: config.endpoints }));
  }

  /** Advances the pending change after a fetch, a commit or a tick. */
  afterStep(): void {
    const pending = this.#pending;
    if (pending === undefined) return;
    const { ticket, request, untilMs, offset } = pending;
    if (offset === undefined && this.#hasCaughtUp(request)) return this.#admit(pending);
    if (offset !== undefined && this.replica.highWatermark > offset) {
      this.#pending = undefined;
      return this.#respond(ticket, request, 'NONE');
    }
    if (untilMs > this.replica.nowMs) return;
    this.#pending = undefined;
    const message =
      offset === undefined
        ? 'the new voter did not catch up in time'
        : 'the change is not committed yet, but may be committed later';
    this.#respond(ticket, request, 'REQUEST_TIMED_OUT', message);
  }

  /** Fails the pending change after the loss of leadership. */
  abandon(): void {
    if (this.#pending === undefined) return;
    const { ticket, request } = this.#pending;
    this.#pending = undefined;
    this.#respond(
      ticket,
      request,
      'NOT_LEADER_OR_FOLLOWER',
      'the leader changed; the voter change may still take effect',
    );
  }

  #busyReason(): string | undefined {
    if (!this.isReady()) return 'the leader has not committed anything yet';
    if (this.#pending !== undefined) return 'another voter change is in progress';
    const { outline, highWatermark } = this.replica;
    return outline.votersOffset >= highWatermark ? 'the last voter change is not committed yet' : undefined;
  }

  #add(ticket: number, request: AddRaftVoterRequest): void {
    const { voters } = this.replica.outline;
    const known = voters.byId(request.voterId);
    if (known !== undefined) {
      const message = `node ${known.id} is already a voter, with directory ${known.directoryId}; remove that voter first`;
      return this.#respond(ticket, request, 'DUPLICATE_VOTER', message);
    }
    this.#pending = { ticket, request, untilMs: this.replica.nowMs + request.timeoutMs, offset: undefined };
  }

  #admit(pending: Pending): void {
    const { ticket, request } = pending;
    invariant(request.api === 'add-raft-voter', 'only a voter that is being added has to catch up first');
    const { voterId: id, voterDirectoryId: directoryId, listeners: endpoints } = request;
    const offset = this.#append(this.replica.outline.voters.with({ id, directoryId, endpoints }));
    if (request.ackWhenCommitted) {
      this.#pending = { ...pending, offset };
      return;
    }
    this.#pending = undefined;
    this.#respond(ticket, request, 'NONE');
  }

  #remove(ticket: number, request: RemoveRaftVoterRequest): void {
    const { voters } = this.replica.outline;
    const key = { id: request.voterId, directoryId: request.voterDirectoryId };
    if (!voters.has(key)) {
      const message = `node ${key.id} with directory ${key.directoryId} is not a voter`;
      return this.#respond(ticket, request, 'VOTER_NOT_FOUND', message);
    }
    if (voters.size === 1) return this.#respond(ticket, request, 'INVALID_REQUEST', 'the last voter cannot be removed');
    this.#begin(ticket, request, voters.without(key));
  }

  #update(ticket: number, request: UpdateRaftVoterRequest): void {
    const { voters } = this.replica.outline;
    const { voterId: id, voterDirectoryId: directoryId, listeners: endpoints } = request;
    const known = voters.byId(id);
    if (known === undefined || !voters.has({ id, directoryId })) {
      return this.#respond(
        ticket,
        request,
        'VOTER_NOT_FOUND',
        `node ${id} with directory ${directoryId} is not a voter`,
      );
    }
    if (sameEndpoints(known.endpoints, endpoints)) return this.#respond(ticket, request, 'NONE');
    this.#begin(ticket, request, voters.with({ id, directoryId, endpoints }));
  }

  #begin(ticket: number, request: MembershipRequest, voters: VoterSet): void {
    const { nowMs, config } = this.replica;
    const untilMs = nowMs + config.fetchTimeoutMs * COMMIT_FETCH_TIMEOUTS_MAX;
    this.#pending = { ticket, request, untilMs, offset: this.#append(voters) };
  }

  #append(voters: VoterSet): number {
    return this.replica.appendControl({ kind: 'voters', voters: voters.toArray() }).baseOffset;
  }

  /** Whether the replica was recently at the log end, so that it will not delay the commit of the change. */
  #hasCaughtUp(request: MembershipRequest): boolean {
    const { nowMs, config } = this.replica;
    const progress = this.progress.of({ id: request.voterId, directoryId: request.voterDirectoryId });
    return (progress?.caughtUpAtMs ?? Number.NEGATIVE_INFINITY) > nowMs - config.fetchTimeoutMs;
  }

  #respond(ticket: number, request: MembershipRequest, errorCode: RaftErrorCode, errorMessage?: string): void {
    this.replica.respond(ticket, voterChangeResponse(this.replica, request, errorCode, errorMessage));
  }
}

/** Builds the response to a voter change. */
export function voterChangeResponse(
  replica: Replica,
  { api }: MembershipRequest,
  errorCode: RaftErrorCode,
  errorMessage?: string,
): VoterChangeResponse {
  return { api, ...replica.leadership(errorCode), errorMessage };
}
