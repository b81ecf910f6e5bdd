import type { Clock } from '@trunkline/kernel';
import type { RatePermit } from '../../../core/engine.js';
import type { BatchPermit } from '../batches/batch-scheduler.js';
import type { LimitAccounts } from './limit-accounts.js';

/** How long past `waitMs` a permit admits messages. It ends the permit of a batch whose messages were all dropped. */
const LATE_MS = 5_000;

/** A message of a batch handler, as its limit sees it. */
export interface BatchMember {
  readonly cost: number;
  /** Only messages with the same value can share a batch. */
  readonly batchKey: string;
  permit?: BatchPermit;
}

export interface BatchPermitDependencies {
  readonly clock: Clock;
  readonly accounts: LimitAccounts;
  readonly batches: { readonly size: number; readonly waitMs: number; readonly freeSlots: number };
  readonly costMax: number;
  readonly spendMsOf: (cost: number) => number;
  /** The messages that wait for a permit of a name. `wake` takes one out of the wait queue. */
  readonly waiting: (name: string) => Iterable<{ readonly member: BatchMember; readonly wake: () => void }>;
}

interface OpenPermit extends BatchPermit {
  readonly name: string;
  readonly batchKey: string;
  readonly expiresAtMs: number;
  readonly response: Promise<RatePermit>;
  /** The number and the total cost of the messages that have joined. */
  count: number;
  cost: number;
  /** The number of messages that were paid for in advance. */
  paidCount: number;
  /** What remains of the advance payment. */
  paidMs: number;
  /** Whether some of the messages that were paid for were in the wait queue. */
  hasBacklog: boolean;
  hasStarted: boolean;
}

/**
 * The permits of a batch handler under a named limit. The first message of a batch takes one permit for all. It pays in
 * advance for the waiting messages that will join it, so that other processes cannot start batches on the same capacity.
 * Messages that arrive while the batch fills join freely, and are charged when it starts.
 */
export class BatchPermits {
  readonly #open = new Set<OpenPermit>();

  constructor(private readonly deps: BatchPermitDependencies) {}

  /** Adds a message to the permit of a batch that is filling. Returns undefined if none has space for it. */
  join(name: string, member: BatchMember): Promise<RatePermit> | undefined {
    const { clock, batches, costMax } = this.deps;
    for (const permit of this.#open) {
      // A message that was paid for may miss the start of its batch, and then runs in a further one.
      const hasSpace = permit.count < (permit.hasStarted ? permit.paidCount : batches.size);
      if (permit.expiresAtMs <= clock.monotonicMs() || (permit.hasStarted && !hasSpace)) this.#open.delete(permit);
      else if (hasSpace && permit.name === name && permit.batchKey === member.batchKey)
        if (permit.cost + member.cost <= costMax) return this.#add(permit, member);
    }
    return undefined;
  }

  /** Requests the permit of a new batch. */
  open(name: string, member: BatchMember, isNewcomer: boolean): Promise<RatePermit> {
    const { clock, batches } = this.deps;
    const permit: OpenPermit = {
      name,
      batchKey: member.batchKey,
      expiresAtMs: clock.monotonicMs() + batches.waitMs + LATE_MS,
      // The request waits for the messages that are delivered together with the first.
      response: Promise.resolve().then(() => this.#acquire(permit, isNewcomer)),
      count: 0,
      cost: 0,
      paidCount: 0,
      paidMs: 0,
      hasBacklog: false,
      hasStarted: false,
      pay: (cost) => this.#pay(permit, cost),
    };
    this.#open.add(permit);
    return this.#add(permit, member);
  }

  async #add(permit: OpenPermit, member: BatchMember): Promise<RatePermit> {
    member.permit = permit;
    permit.count += 1;
    permit.cost += member.cost;
    const { isAcquired, nextMs } = await permit.response;
    return { isAcquired, nextMs: isAcquired ? this.deps.accounts.waitMs(permit.name) : nextMs };
  }

  async #acquire(permit: OpenPermit, isNewcomer: boolean): Promise<RatePermit> {
    const { accounts, batches, spendMsOf } = this.deps;
    const others = [...this.#open].filter((other) => other.paidCount > 0 && !other.hasStarted);
    const taken = others.reduce((sum, { count, paidCount }) => sum + Math.max(count, paidCount), 0);
    const space = Math.min(batches.size, batches.freeSlots * batches.size - taken);
    const wanted = this.#companions(permit, batches.size);
    const { count, cost, wakes } = this.#companions(permit, space);
    let response: RatePermit = { isAcquired: false, nextMs: batches.waitMs + 1 };
    try {
      // The engine delivers only for free slots. If another backlog is using those deliveries, this batch would run almost
      // empty, so it waits until that one has started.
      if (count < wanted.count && others.some((other) => other.hasBacklog)) return response;
      Object.assign(permit, { paidCount: count, paidMs: spendMsOf(cost), hasBacklog: wakes.length > 0 });
      response = await accounts.acquire(permit.name, permit.paidMs, isNewcomer);
    } finally {
      if (!response.isAcquired) this.#open.delete(permit);
    }
    if (response.isAcquired) for (const wake of this.#companions(permit, space).wakes) wake();
    return response;
  }

  /** Selects the waiting messages that fit into a batch. `count` and `cost` include the messages that have joined. */
  #companions(permit: OpenPermit, countMax: number): { count: number; cost: number; wakes: (() => void)[] } {
    let { count, cost } = permit;
    const wakes: (() => void)[] = [];
    for (const { member, wake } of this.deps.waiting(permit.name)) {
      if (member.batchKey !== permit.batchKey) continue;
      if (count >= countMax || cost + member.cost > this.deps.costMax) break;
      count += 1;
      cost += member.cost;
      wakes.push(wake);
    }
    return { count, cost, wakes };
  }

  async #pay(permit: OpenPermit, cost: number): Promise<boolean> {
    const { accounts, spendMsOf } = this.deps;
    const dueMs = spendMsOf(cost) - permit.paidMs;
    permit.paidMs = Math.max(0, -dueMs);
    permit.hasStarted = true;
    try {
      if (!(await accounts.isHeld(permit.name))) {
        await accounts.charge(permit.name, dueMs);
        return true;
      }
    } catch {
      // The batch's messages request a new permit, which reports the outage.
    }
    this.#open.delete(permit);
    return false;
  }
}
