import {
  ApiError,
  type LimitSpend,
  type PermitGrace,
  PermitPool,
  type PermitUpdate,
  spendLimit,
  unpaidMs,
} from '@trunkline/kernel';
import type { Now, Reply, StateMachine, Step } from '../state-machine.js';
import type { DebtRecord, PermitHolderRecord, PermitRecord } from './permit-records.js';
import { type RateRequest, RateWindows, keyOf } from './rate-windows.js';

interface HolderUpdate extends PermitUpdate {
  readonly groupId: string;
  readonly grace?: PermitGrace | undefined;
}

interface SpendRequest extends LimitSpend, Pick<RateRequest, 'groupId' | 'name'> {}

export type PermitRequest =
  | ({ readonly kind: 'rate' } & RateRequest)
  | ({ readonly kind: 'spend' } & SpendRequest)
  | ({ readonly kind: 'concurrency' } & HolderUpdate);

export interface PermitGrant {
  readonly granted: number;
  /** For a rate or a named limit: the time until its next permit. */
  readonly nextMs: number;
}

/** `sweep` removes expired permits. */
export type PermitInput = { readonly request: PermitRequest; readonly reply: Reply<PermitGrant | ApiError> } | 'sweep';

interface Outcome {
  readonly records: readonly PermitRecord[];
  readonly result: PermitGrant | ApiError;
}

const SWEEP_MS = 10_000;
/** Includes a share of its pool, and ids of the maximum length. */
const HOLDER_BYTES = 1_500;
const DEBT_BYTES = 1_000;
/** An update visits every holder of its group. */
const GROUP_HOLDERS_MAX = 10_000;

/**
 * The permits of the rate and concurrency limits of some groups, and the debts of their named limits.
 *
 * A decision takes effect in memory immediately, so that the requests of one group share a commit. Every grant is
 * committed before its response. A failed append therefore only wastes permits until they expire.
 */
export class PermitShard implements StateMachine<PermitInput, PermitRecord> {
  readonly #rates = new RateWindows();
  /** Debts use wall-clock times, so that they outlast a node. */
  readonly #debts = new Map<string, DebtRecord>();
  readonly #pools = new Map<string, PermitPool>();
  #holderCount = 0;
  #isLoaded = false;
  #sweepAtMs: number | undefined;

  /** @param isFull Whether the permits of all shards have reached their memory limit. */
  constructor(private readonly isFull: () => boolean) {}

  get entries(): number {
    return this.#rates.permitCount + this.#debts.size + this.#holderCount;
  }

  /** The estimated heap. */
  get sizeBytes(): number {
    return this.#rates.sizeBytes + this.#debts.size * DEBT_BYTES + this.#holderCount * HOLDER_BYTES;
  }

  keyOf(input: PermitInput): string {
    return input === 'sweep' ? '' : input.request.groupId;
  }

  modeOf(): 'shared' {
    return 'shared';
  }

  decide(input: PermitInput, now: Now): Step<PermitRecord> {
    if (input === 'sweep') return { records: this.#sweep(now), replies: [] };
    const { request, reply } = input;
    const { records, result } = this.#outcomeOf(request, now);
    this.#sweepAtMs ??= now.monotonicMs + SWEEP_MS;
    return { records, replies: [() => reply(result)] };
  }

  replay(record: PermitRecord): void {
    if (this.#isLoaded) return; // `decide` has applied it.
    if (record.kind === 'rate') return void this.#rates.add(record);
    if (record.kind === 'debt') return void this.#debts.set(keyOf(record), record);
    const { holders } = this.#poolOf(record.groupId);
    if (record.value === null) holders.delete(record.holderId);
    else holders.set(record.holderId, { ...record.value, updatedMs: 0 });
  }

  /** Renewals are not stored, so every lease starts again. */
  loaded(now: Now): void {
    this.#isLoaded = true;
    for (const { holders } of this.#pools.values()) {
      for (const [id, holder] of holders) holders.set(id, { ...holder, updatedMs: now.monotonicMs });
      this.#holderCount += holders.size;
    }
    this.#rates.expire(now.wallMs);
    this.#rates.normalize();
    this.#sweep(now);
  }

  /** Holders renew without a commit, so a slow one does not delay them. */
  waited(): void {}

  nextDueMs(): number | undefined {
    return this.#sweepAtMs;
  }

  due({ monotonicMs }: Now): readonly PermitInput[] {
    if (this.#sweepAtMs === undefined || monotonicMs < this.#sweepAtMs) return [];
    this.#sweepAtMs = undefined;
    return ['sweep'];
  }

  *snapshot(): Generator<PermitRecord> {
    yield* this.#rates.records();
    yield* this.#debts.values();
    for (const [groupId, pool] of this.#pools) {
      for (const [holderId, { held }] of pool.holders) if (held > 0) yield holderRecord(groupId, holderId, pool);
    }
  }

  #outcomeOf(request: PermitRequest, now: Now): Outcome {
    if (request.kind === 'spend') return this.#spend(request, now);
    return request.kind === 'rate' ? this.#acquire(request, now) : this.#update(request, now);
  }

  #spend(request: SpendRequest, { wallMs }: Now): Outcome {
    const stored = this.#debts.get(keyOf(request));
    const { isAcquired, nextMs, changed } = spendLimit(stored, request, wallMs);
    const result = { granted: isAcquired ? 1 : 0, nextMs };
    if (changed === undefined) return { records: [], result };
    if (stored === undefined && this.isFull()) return { records: [], result: memoryFull() };
    const record = { kind: 'debt', groupId: request.groupId, name: request.name, ...changed } as const;
    this.#debts.set(keyOf(record), record);
    return { records: [record], result };
  }

  #acquire(request: RateRequest, { wallMs }: Now): Outcome {
    const waitMs = this.#rates.waitMs(request, wallMs);
    if (waitMs > 0) return { records: [], result: { granted: 0, nextMs: waitMs } };
    if (this.isFull()) return { records: [], result: memoryFull() };
    const records = [this.#rates.acquire(request, wallMs)];
    return { records, result: { granted: 1, nextMs: this.#rates.waitMs(request, wallMs) } };
  }

  #update(update: HolderUpdate, { monotonicMs }: Now): Outcome {
    const { groupId, holderId } = update;
    if (!this.#pools.has(groupId) && this.isFull()) return { records: [], result: memoryFull() };
    const pool = this.#poolOf(groupId);
    const records = this.#expire(groupId, pool, monotonicMs);
    const before = pool.holders.get(holderId);
    if (before === undefined) {
      if (this.isFull()) return { records, result: memoryFull() };
      if (pool.holders.size >= GROUP_HOLDERS_MAX) {
        const why = `group ${groupId} already has ${GROUP_HOLDERS_MAX} permit holders`;
        return { records, result: new ApiError('GROUP_MAX_SIZE_REACHED', why) };
      }
      this.#holderCount += 1;
    }
    const granted = pool.update(update, monotonicMs, update.grace);
    const isChanged = pool.holders.get(holderId)?.held !== (before?.held ?? 0);
    if (granted > 0 || isChanged) records.push(holderRecord(groupId, holderId, pool));
    return { records, result: { granted, nextMs: 0 } };
  }

  #sweep({ wallMs, monotonicMs }: Now): readonly PermitRecord[] {
    this.#rates.expire(wallMs);
    for (const [key, debt] of this.#debts) if (unpaidMs(debt, wallMs) === 0) this.#debts.delete(key);
    const records = [...this.#pools].flatMap(([groupId, pool]) => this.#expire(groupId, pool, monotonicMs));
    for (const [groupId, { holders }] of this.#pools) if (holders.size === 0) this.#pools.delete(groupId);
    this.#sweepAtMs = this.entries > 0 ? monotonicMs + SWEEP_MS : undefined;
    return records;
  }

  #expire(groupId: string, pool: PermitPool, nowMs: number): PermitRecord[] {
    const { size } = pool.holders;
    const expired = pool.expire(nowMs);
    this.#holderCount -= size - pool.holders.size;
    return expired.map((holderId) => holderRecord(groupId, holderId, pool));
  }

  #poolOf(groupId: string): PermitPool {
    let pool = this.#pools.get(groupId);
    if (pool === undefined) this.#pools.set(groupId, (pool = new PermitPool()));
    return pool;
  }
}

function holderRecord(groupId: string, holderId: string, pool: PermitPool): PermitHolderRecord {
  const holder = pool.holders.get(holderId);
  if (holder === undefined || holder.held === 0) return { kind: 'holder', groupId, holderId, value: null };
  const { held, sequence, leaseMs, grace } = holder;
  return { kind: 'holder', groupId, holderId, value: { held, sequence, leaseMs: grace?.storedLeaseMs ?? leaseMs } };
}

function memoryFull(): ApiError {
  const why =
    "the permits of global limits have reached the broker's memory limit; use fewer rate names or a larger heap";
  return new ApiError('POLICY_VIOLATION', why);
}
