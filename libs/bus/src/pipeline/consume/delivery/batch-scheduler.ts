import { type Clock, type Timer, sleep } from '@trunkline/kernel';
import { isPromise } from '../../../core/contracts/codec.js';
import { RetryLater, TrunklineError } from '../../../core/errors/error.js';
import { DeliveredMessage, type Message, isAborted } from '../../../core/messages/message.js';
import { BATCH_WAIT_MS, type BatchHandler, type BatchOptions } from '../../../core/options/handler-options.js';
import type { BatchRate } from '../limits/batch-rate.js';
import { type BatchItem, runBatch } from './batches.js';

/** How long a batch waits for the messages that the engine could not deliver while the previous one ran. */
const REFILL_MS = 50;

/** What decides when the batches of a consumer may start. */
export interface BatchLimits {
  /** How many batches may run. */
  concurrency(): number;
  isPaused(): boolean;
  /** Whether it has to go back to its store, although the consumer is not paused. */
  isWithheld(message: DeliveredMessage): boolean;
  rate(): BatchRate | undefined;
  /** Its messages are not delivered again, so a shutdown starts them regardless of the rate. */
  readonly isBroadcast: boolean;
}

interface Batch {
  readonly handler: BatchHandler<never>;
  items: BatchItem[];
  /** It may start once this is undefined, if a slot is free. */
  timer: Timer | undefined;
  /** It has waited for a refill, or must not wait for one. */
  isRefilled: boolean;
  ignoresRate: boolean;
  /** It has a slot, and waits for the engine's permits. */
  isAcquiring: boolean;
}

/**
 * Collects the deliveries of a consumer into batches, and starts those that are full or due, oldest first. Until a batch
 * starts, it keeps filling, and its messages can go back to the engine without using an attempt.
 */
export class BatchScheduler {
  readonly #size: number;
  readonly #waitMs: number;
  readonly #waiting: Batch[] = [];
  /** The batches that run, or wait for the engine's permits. */
  #running = 0;
  /** The messages in running and waiting batches. */
  #held = 0;
  #isClosing = false;
  #wake = (): void => {};

  constructor(
    private readonly handlerName: string,
    { size, waitMs = BATCH_WAIT_MS }: BatchOptions,
    private readonly limits: BatchLimits,
    private readonly clock: Clock,
  ) {
    if (!(Number.isInteger(size) && size >= 1 && size <= 1_000 && waitMs >= 0 && waitMs <= 60_000)) {
      const given = `got size ${size} and waitMs ${waitMs}`;
      throw new TrunklineError(
        'MISUSE',
        `${handlerName}: batch.size must be an integer from 1 to 1000 and batch.waitMs from 0 to 60000, ${given}`,
      );
    }
    this.#size = size;
    this.#waitMs = waitMs;
    this.#awaitWake();
  }

  /** Settles with this message's outcome. Each kind of event has its own `handler`, and so its own batches. */
  add(handler: BatchHandler<never>, payload: unknown, message: Message): Promise<void> {
    return new Promise((resolve, reject) => {
      const last = this.#waiting.findLast((batch) => batch.handler === handler);
      const batch = last !== undefined && last.items.length < this.#size ? last : this.#open(handler);
      const original = message instanceof DeliveredMessage ? message.original : undefined;
      if (original !== undefined) original.awaitsBatch = true;
      this.#held += 1;
      if (batch.items.push({ payload, message, original, resolve, reject }) === this.#size)
        this.#delay(batch, undefined);
      else if (this.limits.isPaused()) this.#wake();
    });
  }

  /** Call it when a value of its limits has changed. */
  refresh(): void {
    this.#wake();
  }

  /** For the test bus: starts the waiting batches as soon as a slot is free. */
  flush(): void {
    for (const batch of this.#waiting) {
      batch.isRefilled = batch.ignoresRate = true;
      this.#delay(batch, undefined);
    }
  }

  /** No further messages are coming, so batches start as soon as a slot is free. */
  close(): void {
    this.#isClosing = true;
    for (const batch of this.#waiting) this.#delay(batch, undefined);
  }

  /** Returns the messages of the waiting batches to the engine. */
  giveBackAll(): void {
    for (const { timer, items } of this.#waiting.splice(0)) {
      timer?.cancel();
      for (const item of items) this.#giveBack(item);
    }
  }

  #open(handler: BatchHandler<never>): Batch {
    const batch: Batch = {
      handler,
      items: [],
      timer: undefined,
      isRefilled: false,
      ignoresRate: false,
      isAcquiring: false,
    };
    this.#waiting.push(batch);
    this.#delay(batch, this.#waitMs);
    return batch;
  }

  /** Makes a batch due after `delayMs`, or else now. */
  #delay(batch: Batch, delayMs: number | undefined): void {
    const isNow = delayMs === undefined || this.#isClosing;
    batch.timer?.cancel();
    batch.timer = isNow ? undefined : this.clock.after(delayMs, () => this.#delay(batch, undefined));
    if (isNow) this.#wake();
  }

  /**
   * A promise callback runs in the async context in which it was registered. Each batch starts in one that was registered
   * before the previous batch ran, so it inherits no context from a message or from another batch.
   */
  #awaitWake(): void {
    void new Promise<void>((resolve) => (this.#wake = resolve)).then(() => {
      this.#awaitWake();
      if (this.limits.isPaused()) return this.giveBackAll();
      const batch = this.#waiting.find(isDue);
      if (batch !== undefined && this.#running < this.limits.concurrency()) void this.#start(batch);
    });
  }

  async #start(batch: Batch): Promise<void> {
    this.#running += 1;
    this.#wake();
    const candidates = batch.items.filter((item) => this.#mayStart(item));
    let delays = batch.ignoresRate ? undefined : this.limits.rate()?.acquire(candidates.map(({ message }) => message));
    if (isPromise(delays)) {
      batch.isAcquiring = true;
      delays = await delays;
      batch.isAcquiring = false;
      this.#wake();
    }
    if (!this.limits.isPaused() && this.#waiting.includes(batch)) {
      const items = this.#take(batch, delays && new Map(delays.map((delayMs, at) => [candidates[at]!, delayMs])));
      if (items.length > 0) await this.#run(batch, items, delays?.some((delayMs) => delayMs > 0) === true);
    }
    this.#running -= 1;
    this.#wake();
  }

  #mayStart({ message, original }: BatchItem): boolean {
    if (isAborted(message)) return false;
    if (original === undefined) return true;
    return original.expiresAtMs > this.clock.monotonicMs() && !this.limits.isWithheld(original);
  }

  /** Removes the messages that start now. `delays` lacks those that joined during the request for permits, which stay. */
  #take(batch: Batch, delays: ReadonlyMap<BatchItem, number> | undefined): BatchItem[] {
    const [starting, staying]: [BatchItem[], BatchItem[]] = [[], []];
    const ignoresRate = batch.ignoresRate || (this.#isClosing && this.limits.isBroadcast);
    let retryMs = Infinity;
    for (const item of batch.items) {
      const delayMs = delays === undefined || ignoresRate ? 0 : delays.get(item);
      const isLimited = delayMs !== undefined && delayMs > 0;
      if (!this.#mayStart(item) || (isLimited && this.#isClosing)) this.#giveBack(item);
      else (delayMs === 0 ? starting : staying).push(item);
      if (delayMs !== 0) retryMs = Math.min(retryMs, delayMs ?? this.#waitMs);
    }
    batch.items = staying;
    // A message with another name may join meanwhile, and must not wait for their rate.
    if (staying.length > 0) this.#delay(batch, Math.min(retryMs, Math.max(this.#waitMs, REFILL_MS)));
    else this.#waiting.splice(this.#waiting.indexOf(batch), 1);
    return starting;
  }

  async #run(source: Batch, items: readonly BatchItem[], isSplit: boolean): Promise<void> {
    const startedMs = this.clock.monotonicMs();
    for (const { original } of items) if (original !== undefined) original.awaitsBatch = false;
    // A failure may open the circuit breaker or slow a tenant, which the next batch must see.
    if (!(await runBatch(source.handler, items))) await sleep(this.clock, 0);
    // The engine delivers at most `concurrency` full batches. Under a backlog, a small batch leaves the next one short by
    // as many messages. Without a refill, small and large batches would then alternate indefinitely.
    const isSaturated = this.#held >= this.limits.concurrency() * this.#size;
    for (const batch of this.#waiting) {
      if (!isDue(batch) || batch.isRefilled || batch.items.length === this.#size) continue;
      batch.isRefilled = true;
      this.#delay(batch, isSaturated ? Math.min(this.#waitMs, REFILL_MS) : 0);
    }
    if (isSplit && this.#waiting.includes(source)) this.#delayRemainder(source, this.clock.monotonicMs() - startedMs);
    this.#held -= items.length;
  }

  /**
   * The remainder of a batch that the rate has split waits for all permits to return, if that is sooner than its own run
   * would end. Otherwise partial batches would alternate indefinitely, and use about half of the rate.
   */
  #delayRemainder(batch: Batch, ranMs: number): void {
    const untilPermitsMs = (this.limits.rate()?.windowMs ?? 0) - ranMs;
    if (untilPermitsMs > 0 && untilPermitsMs < ranMs) this.#delay(batch, untilPermitsMs);
  }

  /** The abort fails the delivery even if an interceptor swallows the error. */
  #giveBack({ message, original, reject }: BatchItem): void {
    const detail = `${this.handlerName}: the message left its batch before that started`;
    if (!isAborted(message)) original?.abort(new TrunklineError('ABORTED', detail));
    this.#held -= 1;
    // An interceptor's own message cannot be aborted, and must not use an attempt either.
    reject(isAborted(message) ? message.signal.reason : new RetryLater(0, detail));
  }
}

function isDue({ timer, isAcquiring }: Batch): boolean {
  return timer === undefined && !isAcquiring;
}
