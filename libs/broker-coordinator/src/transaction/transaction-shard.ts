import { DeadlineHeap } from '@trunkline/kernel';
import type { Now, StateMachine, Step } from '../state-machine.js';
import { type TransactionMemory, TransactionMemoryShare } from './transaction-memory.js';
import { type StoredTransaction, type TransactionRecord, isPrepared } from './transaction-records.js';
import type { TransactionCall, TransactionInput, TransactionResult } from './transaction-requests.js';
import { completed, fenced, transition } from './transitions.js';

export interface TransactionConfig {
  /** transaction.abort.timed.out.transaction.cleanup.interval.ms */
  readonly timeoutCheckIntervalMs: number;
  /** transactional.id.expiration.ms */
  readonly idExpirationMs: number;
  /** transaction.remove.expired.transaction.cleanup.interval.ms */
  readonly expiryCheckIntervalMs: number;
  /** For this long after a transaction is prepared, requests wait for its completion instead of failing. */
  readonly completionWaitMs: number;
}

/** What a shard reports to its owner. State changes are reported once their record is committed. */
export interface TransactionListener {
  /** The owner must write the markers and then submit `markers-written`. Also called for each loaded transaction. */
  prepared(transactionalId: string, prepared: StoredTransaction): void;
  timedOut(transactionalId: string, open: StoredTransaction): void;
  /** A request was rejected because the memory for transactions is used up. */
  outOfMemory(transactionalId: string): void;
}

/** The changes to one transactional id within a step. Each record holds the whole state, so only the last is stored. */
interface Draft {
  readonly transactionalId: string;
  readonly now: Now;
  value: StoredTransaction | undefined;
  readonly replies: (() => void)[];
}

const WAITING_PER_ID_MAX = 64;
const EXPIRIES_PER_CHECK_MAX = 2_000;
const EXPIRY_CONTINUATION_MS = 100;

const CONCURRENT: TransactionResult = { kind: 'error', code: 'CONCURRENT_TRANSACTIONS' };
const NO_MEMORY: TransactionResult = { kind: 'error', code: 'COORDINATOR_NOT_AVAILABLE' };

/** The state machine of the transactional ids in one partition of `__transaction_state`. */
export class TransactionShard implements StateMachine<TransactionInput, TransactionRecord> {
  readonly #transactions = new Map<string, StoredTransaction>();
  /** When each open transaction times out, in monotonic time, so that a clock change neither aborts nor prolongs it. */
  readonly #timeouts = new Map<string, number>();
  /** The requests that wait for a prepared transaction. An id is absent once its completion is overdue. */
  readonly #waiting = new Map<string, TransactionCall[]>();
  readonly #waitDeadlines = new DeadlineHeap<string>();
  /** The ids whose expiry is in flight. No more are started until the log has accepted these. */
  readonly #expiring = new Set<string>();
  readonly #memory: TransactionMemoryShare;
  #timeoutCheckMs = Infinity;
  #expiryCheckMs = Infinity;

  constructor(
    private readonly config: TransactionConfig,
    memory: TransactionMemory,
    private readonly listener: TransactionListener,
  ) {
    this.#memory = new TransactionMemoryShare(memory);
  }

  /** The committed state of every transactional id. */
  get transactions(): ReadonlyMap<string, StoredTransaction> {
    return this.#transactions;
  }

  /** The monotonic time at which each open transaction times out. */
  get timeouts(): ReadonlyMap<string, number> {
    return this.#timeouts;
  }

  get isLoaded(): boolean {
    return this.#timeoutCheckMs !== Infinity;
  }

  get entries(): number {
    return this.#transactions.size;
  }

  keyOf({ transactionalId }: TransactionInput): string {
    return transactionalId;
  }

  modeOf(): 'exclusive' {
    return 'exclusive';
  }

  replay({ transactionalId, value }: TransactionRecord): void {
    this.#expiring.delete(transactionalId);
    if (value === null) this.#transactions.delete(transactionalId);
    else this.#transactions.set(transactionalId, value);
  }

  *snapshot(): Generator<TransactionRecord> {
    for (const [transactionalId, value] of this.#transactions) yield { transactionalId, value };
  }

  loaded(now: Now): void {
    this.#timeoutCheckMs = now.monotonicMs + this.config.timeoutCheckIntervalMs;
    // The first check comes early, or ids would never expire on a broker that restarts more often than the interval.
    this.#expiryCheckMs = Math.min(this.#timeoutCheckMs, now.monotonicMs + this.config.expiryCheckIntervalMs);
    for (const [transactionalId, value] of this.#transactions) {
      this.#track(transactionalId, undefined, value, now);
      if (isPrepared(value)) this.listener.prepared(transactionalId, value);
    }
  }

  /** Returns the shard's share of the memory. Call it when the machine is discarded. */
  release(): void {
    this.#memory.release();
  }

  /** A slow commit extends no deadline: a transaction's timeout counts from its start. */
  waited(): void {}

  decide(input: TransactionInput, now: Now): Step<TransactionRecord> {
    const { transactionalId } = input;
    const before = this.#transactions.get(transactionalId);
    const draft: Draft = { transactionalId, now, value: before, replies: [] };
    if (input.kind === 'request') this.#request(draft, input);
    else if (input.kind === 'markers-written') this.#complete(draft, input.prepared, input.reply);
    else if (input.kind === 'check-timeout') this.#abortIfTimedOut(draft);
    else if (input.kind === 'stop-waiting') this.#stopWaiting(draft);
    else if (before !== undefined && this.#isExpired(before, now)) this.#change(draft, undefined);
    else this.#expiring.delete(transactionalId);
    const { value, replies } = draft;
    if (value === before) return { records: [], replies };
    if (value !== undefined && isPrepared(value)) replies.push(() => this.listener.prepared(transactionalId, value));
    return { records: [{ transactionalId, value: value ?? null }], replies };
  }

  nextDueMs(): number {
    return Math.min(this.#timeoutCheckMs, this.#expiryCheckMs, this.#waitDeadlines.peek()?.atMs ?? Infinity);
  }

  due(now: Now): readonly TransactionInput[] {
    const { monotonicMs } = now;
    const inputs: TransactionInput[] = [];
    for (const transactionalId of this.#waitDeadlines.takeDue(monotonicMs)) {
      inputs.push({ kind: 'stop-waiting', transactionalId });
    }
    if (monotonicMs >= this.#timeoutCheckMs) {
      this.#timeoutCheckMs = monotonicMs + this.config.timeoutCheckIntervalMs;
      for (const [transactionalId, atMs] of this.#timeouts) {
        if (atMs <= monotonicMs) inputs.push({ kind: 'check-timeout', transactionalId });
      }
    }
    return monotonicMs >= this.#expiryCheckMs ? [...inputs, ...this.#dueExpiries(now)] : inputs;
  }

  #dueExpiries(now: Now): readonly TransactionInput[] {
    this.#expiryCheckMs = now.monotonicMs + EXPIRY_CONTINUATION_MS;
    if (this.#expiring.size > 0) return [];
    for (const [transactionalId, value] of this.#transactions) {
      if (this.#isExpired(value, now)) this.#expiring.add(transactionalId);
      if (this.#expiring.size === EXPIRIES_PER_CHECK_MAX) break;
    }
    const hasMore = this.#expiring.size === EXPIRIES_PER_CHECK_MAX;
    if (!hasMore) this.#expiryCheckMs = now.monotonicMs + this.config.expiryCheckIntervalMs;
    return [...this.#expiring].map((transactionalId) => ({ kind: 'check-expiry', transactionalId }));
  }

  #isExpired(value: StoredTransaction, { wallMs }: Now): boolean {
    return value.state !== 'Ongoing' && !isPrepared(value) && value.updatedMs + this.config.idExpirationMs <= wallMs;
  }

  #request(draft: Draft, call: TransactionCall): void {
    const { transactionalId, replies } = draft;
    const { next, result } = transition(draft.value, call.request, draft.now.wallMs);
    if (next !== undefined && !this.#memory.allows(transactionalId, draft.value, next)) {
      this.listener.outOfMemory(transactionalId);
      replies.push(() => call.reply(NO_MEMORY));
      return;
    }
    if (next !== undefined) this.#change(draft, next);
    const waiting = this.#waiting.get(transactionalId);
    if (result.kind !== 'wait') replies.push(() => call.reply(result));
    else if (waiting !== undefined && waiting.length < WAITING_PER_ID_MAX) waiting.push(call);
    else replies.push(() => call.reply(CONCURRENT));
  }

  /** Decides the waiting requests in the same step, so that one append ends this transaction and opens the next. */
  #complete(draft: Draft, prepared: StoredTransaction, reply: () => void): void {
    draft.replies.push(reply);
    if (draft.value !== prepared) return;
    const waiting = this.#waiting.get(draft.transactionalId) ?? [];
    this.#change(draft, completed(prepared, draft.now.wallMs));
    for (const call of waiting) this.#request(draft, call);
  }

  #abortIfTimedOut(draft: Draft): void {
    const { transactionalId, value, now } = draft;
    if (value === undefined || (this.#timeouts.get(transactionalId) ?? Infinity) > now.monotonicMs) return;
    this.#change(draft, fenced(value, true, now.wallMs));
    draft.replies.push(() => this.listener.timedOut(transactionalId, value));
  }

  #stopWaiting({ transactionalId, replies }: Draft): void {
    for (const { reply } of this.#waiting.get(transactionalId) ?? []) replies.push(() => reply(CONCURRENT));
    this.#waiting.delete(transactionalId);
  }

  #change(draft: Draft, next: StoredTransaction | undefined): void {
    this.#track(draft.transactionalId, draft.value, next, draft.now);
    draft.value = next;
  }

  /** Updates the state that is kept only in memory. If the record then fails, the whole machine is discarded. */
  #track(id: string, before: StoredTransaction | undefined, after: StoredTransaction | undefined, now: Now): void {
    this.#memory.change(id, before, after);
    if (after?.state !== 'Ongoing') this.#timeouts.delete(id);
    else if (before?.state !== 'Ongoing') {
      const ageMs = Math.max(0, now.wallMs - after.startedMs);
      this.#timeouts.set(id, now.monotonicMs + after.timeoutMs - ageMs);
    }
    if (after !== undefined && isPrepared(after)) {
      this.#waiting.set(id, []);
      this.#waitDeadlines.set(id, now.monotonicMs + this.config.completionWaitMs);
    } else {
      this.#waiting.delete(id);
      this.#waitDeadlines.set(id, undefined);
    }
  }
}
