import { JOB_HEADER } from '@trunkline/job-store';
import { type Clock, type Timer, sleep } from '@trunkline/kernel';
import type { DeliveryOrder } from '../../../core/engine.js';
import { RetryLater, TrunklineError } from '../../../core/errors/error.js';
import { headerNumber } from '../../../core/messages/headers.js';
import { positionOf } from '../../../core/messages/log-position.js';
import { DeliveredMessage, type Message, isAborted } from '../../../core/messages/message.js';
import type { BatchHandler, BatchOptions } from '../../../core/options/handler-options.js';
import { wrongType } from '../../../core/options/input-types.js';
import { type BatchItem, runBatch } from './run-batch.js';
import { SlotReservations } from './slot-reservations.js';

/**
 * While no slot is free, messages wait in the engine. One that arrives within this time after a slot has become free
 * may have waited there, and its batch counts that wait towards `waitMs`. The time allows for a few round trips.
 */
const DELIVERY_MS = 250;
/** A batch whose first message has waited in the engine still waits this long for the other messages that did. */
const REFILL_MS = 50;
/** How many messages may be marked to run alone. A mark outlasts a message that another process has finished. */
const SUSPECTS_MAX = 20_000;

/** The permit of a named limit, which the messages of one batch share. */
export interface BatchPermit {
  /** Pays for a batch that is about to start. Resolves with false if the limit is held or unreachable. */
  pay(cost: number): Promise<boolean>;
}

/** What decides when the batches of a consumer may start. */
export interface BatchLimits {
  /** How many batches may run. */
  concurrency(): number;
  order(): DeliveryOrder;
  isPaused(): boolean;
  isBreakerOpen(): boolean;
  /** Under a named limit: a message's cost, and the permit that it was admitted on. */
  admissionOf?(message: Message): { readonly cost: number; readonly permit?: BatchPermit } | undefined;
  /** Whether a message must go back instead of starting, because its tenant or handler was slowed after it joined. */
  isWithheld(message: DeliveredMessage): boolean;
  /** Called when `capacity` may have changed. */
  resize(): void;
}

interface Batch {
  readonly handler: BatchHandler<never>;
  /** The name from `batch.by`. */
  readonly name: string | undefined;
  readonly permit: BatchPermit | undefined;
  readonly items: BatchItem[];
  /** Whether the batch is for one message that must run alone. */
  readonly isSingle: boolean;
  /**
   * Runs while the batch waits for more messages. Once this is undefined, the batch starts as soon as a slot is free.
   */
  timer: Timer | undefined;
}

/**
 * Collects the deliveries of a consumer into batches, and starts those that are full or due, oldest first. The engine
 * delivers only for free slots, so a message normally waits here for at most `waitMs`.
 */
export class BatchScheduler {
  readonly size: number;
  readonly waitMs: number;
  readonly #by: BatchOptions['by'];
  readonly #waiting: Batch[] = [];
  /** The positions of the messages whose next run is alone, oldest first. */
  readonly #suspects = new Set<string>();
  /** No message waits for space in a stopped consumer, which starts its batch immediately or gives it back. */
  readonly #reservations = new SlotReservations(() => (this.#isStopped ? Infinity : this.freeSlots * this.size));
  #running = 0;
  #runningMessages = 0;
  /** The latest period without a free slot, in monotonic time. */
  #busy = { sinceMs: -Infinity, untilMs: -Infinity };
  #isClosing = false;
  #wake = (): void => {};

  constructor(
    private readonly handlerName: string,
    { size, waitMs = 50, by }: BatchOptions,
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
    if (by !== undefined && typeof by !== 'function') throw wrongType(`${handlerName}: batch.by`, 'a function', by);
    this.#by = by;
    this.size = size;
    this.waitMs = waitMs;
    this.#awaitWake();
  }

  /** How many messages the engine may have in flight: those that run, and a full batch for each free slot. */
  get capacity(): number {
    return Math.max(1, this.#runningMessages + this.freeSlots * this.size);
  }

  get freeSlots(): number {
    return Math.max(0, this.limits.concurrency() - this.#running);
  }

  /**
   * Adds a message to a batch, and settles with that message's outcome. Each kind has its own `handler`, and so its own
   * batches.
   */
  add(handler: BatchHandler<never>, payload: unknown, message: Message): Promise<void> {
    return new Promise((resolve, reject) => {
      const [isSingle, name] = [this.#isSuspect(message), this.#by?.(message)];
      const original = message instanceof DeliveredMessage ? message.original : undefined;
      const permit = original && this.limits.admissionOf?.(original)?.permit;
      const fits = (each: Batch): boolean => each.handler === handler && each.name === name && each.permit === permit;
      const last = isSingle ? undefined : this.#waiting.findLast((each) => fits(each) && !each.isSingle);
      const batch =
        last !== undefined && last.items.length < this.size
          ? last
          : this.#open({ handler, name, permit, isSingle }, original);
      if (original !== undefined) {
        original.awaitsBatch = true;
        original.sharesError = false; // An interceptor may be retrying the message.
      }
      if (batch.items.push({ payload, message, original, resolve, reject }) === this.size || isSingle)
        this.#delay(batch, undefined);
      else if (this.#isStopped || this.#isAtCapacity) this.#wake();
    });
  }

  /** Call before a message requests a rate's permit. Returns a promise if the message must first wait for a slot. */
  reserve(message: DeliveredMessage): Promise<unknown> | undefined {
    const waiting = this.#reservations.reserve(message, this.#isSuspect(message) ? this.size : 1);
    if (waiting === undefined) return undefined;
    message.awaitsBatch = true;
    this.#wake();
    return waiting.then(() => (message.awaitsBatch = false));
  }

  /** Call when a message's delivery has ended, which may be before it has joined a batch. */
  release(message: Message): void {
    this.#reservations.release(message);
    if (this.#reservations.hasWaiters) this.#wake();
  }

  /** Two messages of one handler can share a batch only if this is the same for both. */
  keyOf(message: Message): string {
    return this.#isSuspect(message) ? `alone/${positionOf(message)}` : `by/${this.#by?.(message)}`;
  }

  /** Makes the next run of a message in this process a batch of its own. */
  isolate(message: Message): void {
    this.#suspects.add(positionOf(message));
    if (this.#suspects.size > SUSPECTS_MAX) this.#suspects.delete(this.#suspects.values().next().value!);
  }

  /** Call when the consumer's concurrency or pause state has changed. */
  refresh(): void {
    this.#wake();
  }

  /** For the test bus: starts the waiting batches as soon as a slot is free. */
  flush(): void {
    for (const batch of this.#waiting) this.#delay(batch, undefined);
  }

  close(): void {
    this.#isClosing = true;
    this.#wake();
  }

  /** Returns the messages of the waiting batches to the engine. */
  giveBackAll(): void {
    for (const { timer, items } of this.#waiting.splice(0)) {
      timer?.cancel();
      for (const item of items) this.#giveBack(item);
    }
  }

  #isSuspect(message: Message): boolean {
    return this.#suspects.size > 0 && this.#suspects.has(positionOf(message));
  }

  /** Whether the waiting batches use up the capacity. With several kinds or names none may be full, although none can grow. */
  get #isAtCapacity(): boolean {
    const { hasWaiters, holders } = this.#reservations;
    const capacity = hasWaiters ? holders : this.freeSlots * this.size;
    return this.#waiting.reduce((sum, { items }) => sum + items.length, 0) >= capacity;
  }

  /**
   * Whether the consumer is closing, paused or behind an open breaker. No further messages are coming then, so a batch
   * starts immediately if it may, and otherwise goes back to the engine.
   */
  get #isStopped(): boolean {
    return this.#isClosing || this.limits.isPaused() || this.limits.isBreakerOpen();
  }

  #open(identity: Omit<Batch, 'items' | 'timer'>, first: DeliveredMessage | undefined): Batch {
    const batch: Batch = { ...identity, items: [], timer: undefined };
    this.#waiting.push(batch);
    this.#delay(batch, Math.max(this.waitMs - this.#waitedMs(first), Math.min(this.waitMs, REFILL_MS)));
    return batch;
  }

  /** An estimate of how long a message has waited in the engine: behind other messages, or for a slot. */
  #waitedMs(message: DeliveredMessage | undefined): number {
    const { sinceMs, untilMs } = this.#busy;
    const busyMs = this.clock.monotonicMs() - untilMs <= DELIVERY_MS ? untilMs - sinceMs : 0;
    if (message === undefined) return busyMs;
    const availableAtMs = Math.max(message.timestampMs, headerNumber(message.headers, JOB_HEADER.dueAt) ?? 0);
    const ageMs = Math.max(0, this.clock.nowMs() - availableAtMs);
    // The messages ahead of this one may have run in another process, so only its age tells how long it has waited.
    return this.#mayHaveQueued(message) ? ageMs : Math.min(busyMs, ageMs);
  }

  /** Whether a message can have waited behind its key, its tenant or its partition. */
  #mayHaveQueued({ delivery, tenant }: DeliveredMessage): boolean {
    // A message with `localState` has waited in this process, usually for a rate. Its batch collects further permits.
    if (delivery.localState !== undefined) return false;
    const order = this.limits.order();
    return tenant !== undefined || order === 'partition' || (order === 'key' && delivery.key !== null);
  }

  /** The oldest batch that is due, or else the largest one if no further message can come. */
  get #next(): Batch | undefined {
    const due = this.#waiting.find(({ timer }) => timer === undefined || this.#isStopped);
    if (due !== undefined || !this.#isAtCapacity) return due;
    return this.#waiting.toSorted((one, other) => other.items.length - one.items.length)[0];
  }

  /** Makes a batch due after `delayMs`, or immediately if that is undefined. */
  #delay(batch: Batch, delayMs: number | undefined): void {
    batch.timer?.cancel();
    batch.timer = delayMs === undefined ? undefined : this.clock.after(delayMs, () => this.#delay(batch, undefined));
    if (delayMs === undefined) this.#wake();
  }

  /**
   * Waits for `#wake`, and then starts a batch that is due. A promise callback runs in the async context in which it
   * was registered. This one is registered before the previous batch runs, so a batch inherits no `AsyncLocalStorage`
   * values from a message or from another batch.
   */
  #awaitWake(): void {
    void new Promise<void>((resolve) => (this.#wake = resolve)).then(() => {
      this.#awaitWake();
      this.#reservations.grantWaiting();
      const batch = this.#next;
      if (batch !== undefined && this.freeSlots > 0 && !this.limits.isBreakerOpen()) void this.#run(batch);
      else if (this.#isStopped) this.giveBackAll();
    });
  }

  async #run(batch: Batch): Promise<void> {
    batch.timer?.cancel();
    this.#waiting.splice(this.#waiting.indexOf(batch), 1);
    this.#wake();
    for (const { message } of batch.items) this.#reservations.release(message);
    let items = this.#startable(batch.items, true);
    const { length } = items;
    if (length === 0) return;
    this.#running += 1;
    this.#runningMessages += length;
    if (this.freeSlots === 0) this.#busy = { sinceMs: this.clock.monotonicMs(), untilMs: -Infinity };
    // The permit must know of the start before `resize` wakes further messages.
    const paid = batch.permit?.pay(
      items.reduce((sum, item) => sum + this.limits.admissionOf!(item.original!)!.cost, 0),
    );
    if (paid === undefined) this.#markStarted(batch, items);
    this.limits.resize();
    if (paid !== undefined) {
      items = this.#startable(items, await paid);
      this.#markStarted(batch, items);
    }
    // After a failure, the slot stays taken for one timer tick. The pipeline may open the circuit breaker or slow a
    // tenant in that time, and the next batch must see that.
    if (items.length > 0 && !(await runBatch(batch.handler, items))) await sleep(this.clock, 0);
    if (this.freeSlots === 0) this.#busy.untilMs = this.clock.monotonicMs();
    this.#running -= 1;
    this.#runningMessages -= length;
    this.limits.resize();
    this.#wake();
  }

  /** Returns the items that may start, and gives the others back. */
  #startable(items: readonly BatchItem[], isPermitted: boolean): BatchItem[] {
    const startable: BatchItem[] = [];
    for (const item of items) {
      if (isPermitted && this.#mayStart(item)) startable.push(item);
      else this.#giveBack(item);
    }
    return startable;
  }

  #markStarted({ isSingle }: Batch, items: readonly BatchItem[]): void {
    for (const { message, original } of items) {
      if (isSingle) this.#suspects.delete(positionOf(message));
      if (original !== undefined) original.awaitsBatch = false;
    }
  }

  #mayStart({ message, original }: BatchItem): boolean {
    if (isAborted(message)) return false;
    if (original === undefined) return true;
    return original.expiresAtMs > this.clock.monotonicMs() && !this.limits.isWithheld(original);
  }

  /**
   * Returns a message to the engine without using an attempt. The message is also aborted, so that its delivery fails
   * even if an interceptor swallows the error.
   */
  #giveBack({ message, original, reject }: BatchItem): void {
    const detail = `${this.handlerName}: the message left its batch before that started`;
    if (!isAborted(message)) original?.abort(new TrunklineError('ABORTED', detail));
    // If an interceptor has replaced the message with an object of its own, that cannot be aborted. `RetryLater` uses
    // no attempt either.
    reject(isAborted(message) ? message.signal.reason : new RetryLater(0, detail));
  }
}
