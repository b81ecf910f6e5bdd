import { ExponentialBackoff } from '@trunkline/kernel';
import { retryPolicy } from '../../backoff.js';
import { KafkaError } from '../../error.js';
import type { CommitMembership, GroupOffset } from '../offsets.js';
import { type TopicPartition, nameOfPartition } from '../../topic-partition.js';

/** One OffsetCommit request and the member identity to send it with. */
export interface CommitBatch {
  readonly memberId: string;
  readonly generation: number;
  readonly instanceId: string | null;
  readonly offsets: readonly GroupOffset[];
}

export interface CommitQueueOptions {
  readonly groupId: string;
  readonly commitTimeoutMs: number;
  readonly retryBackoffMs: number;
  readonly retryBackoffMaxMs: number;
}

interface PendingCommit {
  /** The names of this call's partitions that are not settled yet. */
  readonly names: Set<string>;
  readonly deadlineMs: number;
  readonly settle: (error: KafkaError | undefined) => void;
  error: KafkaError | undefined;
  isSent: boolean;
}

interface Value {
  readonly offset: GroupOffset;
  /** Whether the member owned the partition at the call. If so, the commit is dropped once the partition is revoked. */
  readonly wasHeld: boolean;
}

/**
 * Serializes a member's commits. At most one request is in flight. Commits made meanwhile are merged, keeping the
 * latest offset per partition, and a retry never overwrites a later commit. It is pure.
 *
 * After REBALANCE_IN_PROGRESS a commit waits for the rebalance, and after STALE_MEMBER_EPOCH for the next heartbeat.
 * Commits for partitions that the member never owned are sent as they are.
 */
export class CommitQueue {
  #values = new Map<string, Value>();
  #sent: ReadonlyMap<string, Value> | undefined;
  #sentGeneration = -1;
  /** Partitions lost since the request was sent. A success still counts, but they are not retried. */
  readonly #lostSinceSent = new Set<string>();
  /** Partitions that this member owned and no longer does. Commits for them are rejected. */
  readonly #revoked = new Set<string>();
  #waiting: PendingCommit[] = [];
  #notBeforeMs = 0;
  /** Set when a response reports a rebalance. Nothing is sent until the member is stable again. */
  #rejectedGeneration: number | undefined;
  #last: KafkaError | undefined;
  readonly #backoff: ExponentialBackoff;

  constructor(private readonly options: CommitQueueOptions) {
    this.#backoff = new ExponentialBackoff(retryPolicy(options));
  }

  /** Whether a commit is pending for any of these partitions, or for one that the member never owned. */
  waitsFor(partitions: readonly TopicPartition[]): boolean {
    const names = new Set(partitions.map(nameOfPartition));
    return [...this.#values, ...(this.#sent ?? [])].some(([name, { wasHeld }]) => !wasHeld || names.has(name));
  }

  /** Queues a commit. `settle` is called once, and never synchronously inside this call. */
  add(
    offsets: readonly GroupOffset[],
    membership: CommitMembership,
    nowMs: number,
    settle: (error: KafkaError | undefined) => void,
  ): void {
    const names = new Set<string>();
    let error: KafkaError | undefined;
    for (const offset of offsets) {
      const name = nameOfPartition(offset);
      if (this.#revoked.has(name)) {
        error ??= this.#revokedError(name);
        continue;
      }
      names.add(name);
      this.#values.set(name, { offset, wasHeld: membership.holds(offset) });
    }
    const deadlineMs = nowMs + this.options.commitTimeoutMs;
    this.#waiting.push({ names, deadlineMs, settle, error, isSent: false });
  }

  /** Returns the request to send now. If there is none, call again at `wakeAtMs` or when the membership changes. */
  next(membership: CommitMembership, nowMs: number): CommitBatch | undefined {
    this.#settleDone();
    this.#expire(nowMs);
    if (this.#sent !== undefined || this.#values.size === 0) return undefined;
    if (membership.generation < 0) {
      this.#settleNames([...this.#values.keys()], this.#noMember());
      return undefined;
    }
    if (this.#rejectedGeneration !== undefined) {
      if (!membership.isStable) return undefined;
      this.#rejectedGeneration = undefined;
    }
    if (nowMs < this.#notBeforeMs) return undefined;
    const values = this.#stillOwned(membership);
    if (values.size === 0) return undefined;
    this.#values = new Map();
    this.#sent = values;
    this.#lostSinceSent.clear();
    this.#sentGeneration = membership.generation;
    for (const waiting of this.#waiting) waiting.isSent = true;
    const { memberId, generation, instanceId } = membership;
    return { memberId, generation, instanceId, offsets: [...values.values()].map(({ offset }) => offset) };
  }

  /** Whether `next` has nothing to send or settle. */
  get isEmpty(): boolean {
    return this.#values.size === 0 && this.#waiting.length === 0;
  }

  /** When to call `next` again if nothing else happens. */
  get wakeAtMs(): number {
    let wakeAtMs = Infinity;
    for (const { deadlineMs } of this.#waiting) wakeAtMs = Math.min(wakeAtMs, deadlineMs);
    const isPaused = this.#sent === undefined && this.#values.size > 0 && this.#rejectedGeneration === undefined;
    return isPaused && this.#notBeforeMs > 0 ? Math.min(wakeAtMs, this.#notBeforeMs) : wakeAtMs;
  }

  /**
   * Handles a response. `errors` has the failed partitions by name; the others succeeded. Returns the error that shows
   * that the member was fenced, if there is one.
   */
  onResponse(
    errors: ReadonlyMap<string, KafkaError>,
    membership: CommitMembership,
    nowMs: number,
  ): KafkaError | undefined {
    const sent = this.#sent ?? new Map<string, Value>();
    this.#sent = undefined;
    const retries: string[] = [];
    let fenced: KafkaError | undefined;
    for (const name of sent.keys()) {
      const error = errors.get(name);
      if (error !== undefined && this.#lostSinceSent.has(name)) {
        this.#mark(name, this.#revokedError(name), true);
        continue;
      }
      if (error !== undefined && this.#shouldRetry(error, membership)) {
        retries.push(name);
        this.#last = error;
        if (error.is('REBALANCE_IN_PROGRESS') || isFencing(error)) this.#rejectedGeneration = this.#sentGeneration;
        continue;
      }
      if (error !== undefined && isFencing(error) && membership.generation === this.#sentGeneration) fenced = error;
      this.#mark(name, error === undefined ? undefined : this.#explained(error), true);
    }
    for (const name of retries) if (!this.#values.has(name)) this.#values.set(name, sent.get(name)!);
    for (const waiting of this.#waiting) waiting.isSent = false;
    if (retries.length > 0) this.#notBeforeMs = nowMs + this.#backoff.next();
    else {
      this.#notBeforeMs = 0;
      this.#backoff.reset();
    }
    this.#settleDone();
    return fenced;
  }

  /**
   * Rejects pending commits of partitions that now belong to other members. If such a partition came back, a stale
   * commit would overwrite what the others committed meanwhile.
   */
  lost(partitions: readonly TopicPartition[]): void {
    for (const partition of partitions) {
      const name = nameOfPartition(partition);
      this.#revoked.add(name);
      if (this.#sent?.get(name)?.wasHeld === true) this.#lostSinceSent.add(name);
      if (this.#values.get(name)?.wasHeld === true) this.#settleNames([name], this.#revokedError(name));
    }
  }

  /** Accepts commits for these partitions again, because they were assigned in a new generation. */
  assigned(partitions: readonly TopicPartition[]): void {
    for (const partition of partitions) this.#revoked.delete(nameOfPartition(partition));
  }

  /** Handles a request that got no response or failed as a whole. */
  failed(error: KafkaError, membership: CommitMembership, nowMs: number): KafkaError | undefined {
    return this.onResponse(new Map([...(this.#sent?.keys() ?? [])].map((name) => [name, error])), membership, nowMs);
  }

  /** Rejects every pending commit with this error. */
  close(error: KafkaError): void {
    this.#values.clear();
    this.#sent = undefined;
    for (const waiting of this.#waiting.splice(0)) waiting.settle(error);
  }

  #shouldRetry(error: KafkaError, membership: CommitMembership): boolean {
    if (error.is('REBALANCE_IN_PROGRESS', 'STALE_MEMBER_EPOCH')) return true;
    if (error.is('FENCED_INSTANCE_ID', 'INCONSISTENT_TOPIC_ID')) return false;
    // The member rejoined while the commit was in flight, or is still joining, so the next generation may succeed. A
    // member that really is fenced finds out from its join or its next heartbeat.
    if (isFencing(error)) {
      return membership.generation >= 0 && (membership.generation !== this.#sentGeneration || !membership.isStable);
    }
    return error.retriable;
  }

  #stillOwned(membership: CommitMembership): Map<string, Value> {
    const ours = new Map<string, Value>();
    for (const [name, value] of this.#values) {
      if (!value.wasHeld || membership.holds(value.offset)) ours.set(name, value);
      else this.#settleNames([name], this.#revokedError(name));
    }
    return ours;
  }

  #expire(nowMs: number): void {
    const expired = this.#waiting.filter(({ deadlineMs }) => deadlineMs <= nowMs);
    if (expired.length === 0) return;
    this.#waiting = this.#waiting.filter(({ deadlineMs }) => deadlineMs > nowMs);
    for (const { names, settle, error } of expired) {
      for (const name of names) if (!this.#waiting.some((other) => other.names.has(name))) this.#values.delete(name);
      settle(
        error ??
          this.#commitError(
            'TIMED_OUT',
            `the commit did not complete within ${this.options.commitTimeoutMs} ms`,
            'it may have taken effect',
          ),
      );
    }
  }

  #settleNames(names: readonly string[], error: KafkaError): void {
    for (const name of names) {
      this.#values.delete(name);
      this.#mark(name, error, false);
    }
    this.#settleDone();
  }

  #mark(name: string, error: KafkaError | undefined, isResponse: boolean): void {
    for (const waiting of this.#waiting) {
      if (isResponse && !waiting.isSent) continue;
      if (waiting.names.delete(name)) waiting.error ??= error;
    }
  }

  /** Settles finished calls in call order. */
  #settleDone(): void {
    const done = this.#waiting.filter(({ names }) => names.size === 0);
    if (done.length === 0) return;
    this.#waiting = this.#waiting.filter(({ names }) => names.size > 0);
    for (const { settle, error } of done) settle(error);
  }

  #explained(error: KafkaError): KafkaError {
    if (!isFencing(error)) return error;
    const advice = 'its partitions are now consumed by other members, from the last committed offsets';
    return this.#commitError(error.code, 'this member has been removed from the group', advice, error);
  }

  #noMember(): KafkaError {
    return this.#commitError(
      'ILLEGAL_GENERATION',
      'this consumer is not currently a member of the group',
      'commit again after the next assignment',
    );
  }

  #revokedError(name: string): KafkaError {
    return this.#commitError(
      'ILLEGAL_GENERATION',
      `${name} was revoked before it was committed, and the generation in which this member owned it is over`,
      'commit inside onRevoked, before it resolves and within revokeTimeoutMs',
    );
  }

  #commitError(code: KafkaError['code'], detail: string, advice: string, cause: unknown = this.#last): KafkaError {
    return new KafkaError(code, detail, {
      about: `group ${this.options.groupId}: commit`,
      advice,
      ...(cause !== undefined && { cause }),
    });
  }
}

/** Whether the error means that the group has moved on without the committing member. */
export function isFencing(error: KafkaError): boolean {
  return error.is('UNKNOWN_MEMBER_ID', 'ILLEGAL_GENERATION', 'FENCED_MEMBER_EPOCH', 'FENCED_INSTANCE_ID');
}
