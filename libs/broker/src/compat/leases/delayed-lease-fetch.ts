import type { LeaseFetchRequest, LeaseFetchResponse } from '@trunkline/protocol';
import { DelayedRequest, type Purgatory } from '../../replica/purgatory.js';
import type { MemoryBudget } from '../../server/memory-budget.js';
import { type ExchangeScope, PartitionExchange } from './partition-exchange.js';
import { ResponseBudget } from './response-budget.js';

/** How long an attachment waits for its partition to load. Later responses of the connection wait behind it. */
const LOAD_WAIT_MS = 1_000;
/** Bounds the time that one request takes. */
const RECORDS_PER_REQUEST_MAX = 20_000;
/** Smaller requests take from every partition, which keeps jobs close to the order in which they were sent. */
const BULK_RECORDS = 48;

/** One LeaseFetch, from its acknowledgements to its response. It stops waiting as soon as it has anything to report. */
export class DelayedLeaseFetch extends DelayedRequest {
  readonly #topics: readonly (readonly PartitionExchange[])[];
  readonly #all: readonly PartitionExchange[];
  readonly #request: LeaseFetchRequest;
  #finish: () => void = () => {};
  #reservedBytes = 0;
  /** Whether the request may still wait for records. */
  #isPolling: boolean;
  #isDone = false;

  /** Applies the acknowledgements of the partitions that are loaded. */
  constructor(
    private readonly scope: ExchangeScope,
    private readonly bytesMax: number,
    /** The budget of unsent responses. */
    private readonly memory: MemoryBudget,
  ) {
    super();
    this.#request = scope.request;
    this.#topics = scope.request.topics.map(({ topicId, partitions }) =>
      partitions.map((requested) => new PartitionExchange(scope, topicId, requested)),
    );
    this.#all = this.#topics.length === 1 ? this.#topics[0]! : this.#topics.flat();
    this.#isPolling = scope.request.maxWaitMs > 0 && !this.#isLoading();
  }

  async run(delayed: Purgatory): Promise<LeaseFetchResponse['topics']> {
    const { context, leases } = this.scope;
    const connection = leases.connectionOf(context);
    connection.interrupt?.();
    connection.interrupt = this.#interrupt;
    if (!this.#attempt()) {
      // The member must be able to renew before its leases expire.
      const waitMs = this.#isPolling ? Math.min(this.#request.maxWaitMs, this.#request.leaseMs / 2) : LOAD_WAIT_MS;
      if (delayed.enter(this, Math.ceil(waitMs), context)) {
        this.#request.topics.forEach(({ maxRecords, watch }, at) => {
          for (const { leader } of this.#topics[at]!) leader?.park(this.#wake, watch || maxRecords > 0);
        });
        await new Promise<void>((resolve) => (this.#finish = resolve));
      }
    }
    this.#isDone = true;
    if (connection.interrupt === this.#interrupt) connection.interrupt = undefined;
    try {
      const responding = this.#topics.map((exchanges) => Promise.all(exchanges.map((one) => one.respond())));
      const responses = await Promise.all(responding);
      return this.#request.topics.map(({ topicId }, at) => ({ topicId, partitions: responses[at]! }));
    } finally {
      this.memory.give(this.#reservedBytes);
    }
  }

  expire(): void {
    this.#stopWaiting();
  }

  abandon(): void {
    this.#stopWaiting();
  }

  stop(): void {
    this.#stopWaiting();
  }

  readonly #interrupt = (): void => {
    if (this.#isPolling) this.#stopWaiting();
  };

  readonly #wake = (): void => {
    if (this.#isDone) return;
    for (const exchange of this.#all) exchange.poll();
    if (this.#attempt()) this.#stopWaiting();
  };

  #isLoading(): boolean {
    return this.#all.some(({ isLoading }) => isLoading);
  }

  /** Acquires what is available. Returns whether the request should get its response now. */
  #attempt(): boolean {
    if (this.#isLoading()) return false;
    const { topics } = this.#request;
    const sources = this.#sources();
    const sourceCount = sources.reduce((sum, { length }) => sum + length, 0);
    const bytesMax = Math.max(1, Math.min(this.bytesMax, this.memory.leftBytes));
    const budget = new ResponseBudget(bytesMax, Math.ceil(bytesMax / Math.max(1, sourceCount)));
    let recordsLeft = RECORDS_PER_REQUEST_MAX;
    sources.forEach((exchanges, at) => {
      const { maxRecords, maxRunLength } = topics[at]!;
      const count = Math.min(maxRecords, recordsLeft);
      recordsLeft -= this.#acquire(exchanges, count, Math.max(1, maxRunLength), budget);
    });
    if (this.#all.some(({ hasAcquired }) => hasAcquired)) {
      this.#reservedBytes = bytesMax;
      this.memory.take(bytesMax);
      return true;
    }
    if (!this.#isPolling || this.#all.some(({ error }) => error !== undefined)) return true;
    return topics.some(({ watch }, at) => watch && this.#topics[at]!.some(({ hasRecords }) => hasRecords));
  }

  /** By topic, the partitions to take from. One that was crowded out gets the response to itself, so it cannot starve. */
  #sources(): readonly (readonly PartitionExchange[])[] {
    const sources = this.#topics.map((all, at) =>
      this.#request.topics[at]!.maxRecords > 0 ? all.filter((one) => one.hasRecords) : [],
    );
    for (const exchanges of sources) {
      const first = exchanges.find(({ leader }) => leader!.wasCrowdedOut);
      if (first !== undefined) return sources.map((others) => (others === exchanges ? [first] : []));
    }
    return sources;
  }

  /** Divides the count among the partitions. Those with few records go first, so that the others make up for them. */
  #acquire(exchanges: readonly PartitionExchange[], count: number, runMax: number, budget: ResponseBudget): number {
    if (exchanges.length === 1) return count > 0 ? exchanges[0]!.acquire(count, runMax, budget) : 0;
    const available = ({ leader }: PartitionExchange): number => leader!.state!.availableCount;
    // Many short jobs come from one full partition at a time, because each partition costs journal writes.
    const firstFull = exchanges.find((one) => available(one) >= count);
    const isBulk = runMax > 1 && count >= BULK_RECORDS;
    const chosen = exchanges.filter((one) => !isBulk || one === firstFull || available(one) < count);
    // With fewer records than partitions, the client's order decides, which rotates.
    const ordered =
      count < chosen.length ? chosen : chosen.toSorted((left, right) => available(left) - available(right));
    let left = count;
    ordered.forEach((exchange, at) => {
      if (left > 0) left -= exchange.acquire(Math.ceil(left / (ordered.length - at)), runMax, budget);
    });
    return count - left;
  }

  #stopWaiting(): void {
    if (this.#isDone) return;
    this.#isDone = true;
    this.leave();
    for (const { leader } of this.#all) leader?.unpark(this.#wake);
    this.#finish();
  }
}
