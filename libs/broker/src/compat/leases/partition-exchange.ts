import type { LeaseAttachment, LeaseMember, LeasePartition } from '@trunkline/coordinator';
import { ApiError, type Uuid } from '@trunkline/kernel';
import {
  LEASE_LIMITS,
  type LeaseFetchRequest,
  type LeaseFetchResponse,
  packOffsets,
  unpackOffsets,
} from '@trunkline/protocol';
import { partitionError } from '../../core/partition-error.js';
import { errorFields } from '../../core/error-fields.js';
import type { RequestContext } from '../../server/request-context.js';
import { type LeaseDelivery, NO_DELIVERY } from './lease-delivery.js';
import type { LeaseLeader } from './lease-leader.js';
import type { Leases } from './leases.js';
import type { ResponseBudget } from './response-budget.js';

type Requested = LeaseFetchRequest['topics'][number]['partitions'][number];
type Responded = LeaseFetchResponse['topics'][number]['partitions'][number];

/** What the partitions of one request share. */
export interface ExchangeScope {
  readonly request: LeaseFetchRequest;
  readonly context: RequestContext;
  readonly leases: Leases;
  /** The offsets that the request may still name. A few bytes can stand for many. */
  offsetsLeft: number;
}

/** Ten years, which keeps a due time far within the safe integers. */
const DELAY_MS_MAX = 10 * 365 * 24 * 3_600_000;

/** One partition's part of a LeaseFetch, from its acknowledgements to its response. */
export class PartitionExchange {
  leader: LeaseLeader | undefined;
  error: ApiError | undefined;
  #member: LeaseMember | undefined;
  #attachment: LeaseAttachment | undefined;
  #needsWrite = false;
  #notHeld: number[] = [];
  #reading: Promise<LeaseDelivery> | undefined;
  #storing: Promise<ApiError | undefined> | undefined;

  constructor(
    private readonly scope: ExchangeScope,
    topicId: Uuid,
    private readonly requested: Requested,
  ) {
    const { request, leases } = scope;
    const { groupId, keyOrder, startAtEarliest } = request;
    const { partition, held } = requested;
    const key = { groupId, topicId, partition };
    try {
      this.leader = held === null ? leases.find(key) : leases.open(key, { keyOrder, startAtEarliest }, held.length > 0);
    } catch (reason) {
      this.error = partitionError(reason);
    }
    this.poll();
  }

  /** Whether it waits for its partition to load. */
  get isLoading(): boolean {
    return this.error === undefined && this.#member === undefined;
  }

  get hasAcquired(): boolean {
    return this.#reading !== undefined;
  }

  get hasRecords(): boolean {
    return this.#isAttached() && this.leader!.hasRecordsFor(this.#member!);
  }

  /** Applies the request once the partition is loaded, and notices when the member has lost the partition. */
  poll(): void {
    if (this.error !== undefined) return;
    const { isLoading } = this;
    try {
      const state = this.leader!.use();
      if (this.#member !== undefined) {
        if (!this.scope.request.leave && !this.#isAttached()) throw detached();
      } else if (state !== undefined && !this.scope.context.closed.aborted) this.#apply(state);
      // This follows `#apply`, so that a member that has reconnected keeps its leases until the state is stored again.
      const { stalled } = this.leader!;
      if (stalled !== undefined) {
        throw new ApiError('COORDINATOR_NOT_AVAILABLE', `the lease state is unavailable: ${stalled.error.message}`);
      }
    } catch (reason) {
      this.error = partitionError(reason);
    }
    // Without this condition, a parked fetch that takes nothing would keep waking itself.
    if (isLoading || this.leader!.state?.hasChanges === true) this.leader!.changed();
  }

  /** Leases records, at most once, and returns their number. */
  acquire(count: number, runMax: number, budget: ResponseBudget): number {
    if (this.hasAcquired || !this.hasRecords) return 0;
    const member = this.#member!;
    const { heldCount } = member;
    // A member without key order would run the records of a run concurrently.
    const isUnaware = this.leader!.mode.keyOrder && !this.scope.request.keyOrder;
    this.#reading = this.leader!.acquire(member, count, isUnaware ? 1 : runMax, budget);
    // Starting the write before the read ends lets the leases share it with this request's acknowledgements.
    if (this.hasAcquired) this.#storing = this.leader!.flush();
    return Math.max(0, member.heldCount - heldCount);
  }

  /** Resolves once everything that the response reports is stored. */
  async respond(): Promise<Responded> {
    const { leader } = this;
    let delivery = NO_DELIVERY;
    if (this.isLoading) this.error = new ApiError('COORDINATOR_LOAD_IN_PROGRESS', 'the lease state is being loaded');
    try {
      if (this.#reading !== undefined) delivery = await this.#reading;
    } catch (reason) {
      this.error = partitionError(reason);
    }
    if (this.error === undefined && (this.#needsWrite || this.hasAcquired)) {
      this.error = await (this.#storing ?? leader!.flush());
    }
    if (this.hasAcquired && !this.#isAttached()) this.error ??= leader!.ended ?? detached();
    if (this.error !== undefined) delivery = NO_DELIVERY;
    return {
      partition: this.requested.partition,
      ...errorFields(this.error),
      notHeld: packOffsets(this.#notHeld),
      hasMore: this.hasRecords,
      backlog: leader?.backlog ?? 0,
      records: delivery.batches,
      details: delivery.details,
      firstFencingToken: delivery.firstFencingToken ?? 0,
    };
  }

  #isAttached(): boolean {
    if (this.error !== undefined || this.#member === undefined) return false;
    return this.leader!.state?.members.isAttached(this.#member, this.#attachment!) === true;
  }

  /** Validates everything before it changes anything. */
  #apply(state: LeasePartition): void {
    const { request, context, leases } = this.scope;
    const { attachEpoch, released, renew } = this.requested;
    const held = this.requested.held && this.#unpack(this.requested.held);
    const accepted = this.#unpack(this.requested.accepted);
    const givenBack = this.#unpack(this.requested.givenBack);
    if (
      released.some(({ delayMs, state: bytes }) => delayMs < 0 || (bytes?.length ?? 0) > LEASE_LIMITS.stateBytesMax)
    ) {
      const limits = `a non-negative delay and at most ${LEASE_LIMITS.stateBytesMax} bytes of state`;
      throw new ApiError('INVALID_REQUEST', `a release must have ${limits}`);
    }
    const { wallMs, monotonicMs } = this.leader!.now;
    const { memberId, leaseMs, disconnectGraceMs } = request;
    const { connectionId } = context;
    let member: LeaseMember;
    if (held === null) member = state.members.renew(memberId, attachEpoch, connectionId, monotonicMs);
    else {
      const clientHost = leases.originOf(context.clientHost);
      const attachment = { memberId, clientHost, leaseMs, attachEpoch, connectionId, disconnectGraceMs };
      member = state.attach(attachment, held, monotonicMs);
      this.#notHeld = held.filter((offset) => !state.holds(member, offset));
    }
    this.#member = member;
    this.#attachment = member.attachment;
    const acknowledges = accepted.length + givenBack.length + released.length > 0;
    this.#needsWrite = held !== null || acknowledges || ((renew || request.leave) && member.heldCount > 0);
    for (const offset of accepted) if (!state.accept(member, offset)) this.#notHeld.push(offset);
    for (const { offset, delayMs, state: bytes } of released) {
      const dueMs = delayMs > 0 ? Math.ceil(wallMs) + Math.min(Number(delayMs), DELAY_MS_MAX) : 0;
      if (!state.release(member, Number(offset), dueMs, bytes) && offset >= 0) this.#notHeld.push(Number(offset));
    }
    for (const offset of givenBack) if (!state.giveBack(member, offset)) this.#notHeld.push(offset);
    if (request.leave) state.leave(member);
  }

  #unpack(bytes: Uint8Array): readonly number[] {
    if (bytes.length === 0) return [];
    const offsets = unpackOffsets(bytes, Math.min(LEASE_LIMITS.heldRecordsMax, this.scope.offsetsLeft));
    this.scope.offsetsLeft -= offsets.length;
    return offsets;
  }
}

function detached(): ApiError {
  return new ApiError('FENCED_MEMBER_EPOCH', 'the leases of the member have expired, or it has attached again');
}
