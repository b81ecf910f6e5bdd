import { type Clock, type Timer, sleep } from '@trunkline/kernel';
import { RetryLater, TrunklineError } from '../../../core/errors/error.js';
import { DeliveredMessage, type Message, isAborted } from '../../../core/messages/message.js';
import { BATCH_WAIT_MS, type BatchHandler, type BatchOptions } from '../../../core/options/handler-options.js';
import { type BatchItem, runBatch } from './run-batch.js';

/** How long a batch waits for the messages that the engine could not deliver while the previous one ran. */
const REFILL_MS = 50;

/** What decides when the batches of a consumer may start. */
export interface BatchLimits {
  /** How many batches may run. */
  concurrency(): number;
  isPaused(): boolean;
  /** Whether it has to go back to its store, although the consumer is not paused. */
  isWithheld(message: DeliveredMessage): boolean;
  /** Called when `capacity` may have changed. */
  resize(): void;
}

interface Batch {
  readonly handler: BatchHandler<never>;
  readonly items: BatchItem[];
  /** It may start once this is undefined, if a slot is free. */
  timer: Timer | undefined;
}

/**
 * Collects the deliveries of a consumer into batches, and starts those that are full or due, oldest first. The engine
 * delivers only for free slots, so a message normally waits here for at most `waitMs`.
 */
export class BatchScheduler {
  readonly #size: number;
  readonly #waitMs: number;
  readonly #waiting: Batch[] = [];
  #running = 0;
  #runningMessages = 0;
  /** The latest period without a free slot, in monotonic time. */
  #busy = { sinceMs: -Infinity, untilMs: -Infinity };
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

  /** How many messages the engine may have in flight: those that run, and a full batch for each free slot. */
  get capacity(): number {
    return Math.max(1, this.#runningMessages + this.#freeSlots * this.#size);
  }

  /** Settles with this message's outcome. Each kind of event has its own `handler`, and so its own batches. */
  add(handler: BatchHandler<never>, payload: unknown, message: Message): Promise<void> {
    return new Promise((resolve, reject) => {
      const last = this.#waiting.findLast((batch) => batch.handler === handler);
      const batch = last !== undefined && last.items.length < this.#size ? last : this.#open(handler);
      const original = message instanceof DeliveredMessage ? message.original : undefined;
      if (original !== undefined) original.awaitsBatch = true;
      if (batch.items.push({ payload, message, original, resolve, reject }) === this.#size)
        this.#delay(batch, undefined);
      else if (this.#isStopped) this.#wake();
    });
  }

  /** Call it when a value of its limits has changed. */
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

  get #freeSlots(): number {
    return Math.max(0, this.limits.concurrency() - this.#running);
  }

  /** No further messages are coming, so a batch starts now or goes back. */
  get #isStopped(): boolean {
    return this.#isClosing || this.limits.isPaused();
  }

  #open(handler: BatchHandler<never>): Batch {
    const batch: Batch = { handler, items: [], timer: undefined };
    this.#waiting.push(batch);
    // A message that follows a busy period has already waited in the engine.
    const { sinceMs, untilMs } = this.#busy;
    const waitedMs = this.clock.monotonicMs() - untilMs <= REFILL_MS ? untilMs - sinceMs : 0;
    this.#delay(batch, Math.max(this.#waitMs - waitedMs, Math.min(this.#waitMs, REFILL_MS)));
    return batch;
  }

  /** Makes a batch due after `delayMs`, or else now. */
  #delay(batch: Batch, delayMs: number | undefined): void {
    batch.timer?.cancel();
    batch.timer = delayMs === undefined ? undefined : this.clock.after(delayMs, () => this.#delay(batch, undefined));
    if (delayMs === undefined) this.#wake();
  }

  /**
   * A promise callback runs in the async context in which it was registered. Each batch starts in one that was registered
   * before the previous batch ran, so it inherits no context from a message or from another batch.
   */
  #awaitWake(): void {
    void new Promise<void>((resolve) => (this.#wake = resolve)).then(() => {
      this.#awaitWake();
      const batch = this.#waiting.find(({ timer }) => timer === undefined || this.#isStopped);
      if (batch !== undefined && this.#freeSlots > 0) void this.#run(batch);
      else if (this.#isStopped) this.giveBackAll();
    });
  }

  async #run(batch: Batch): Promise<void> {
    batch.timer?.cancel();
    this.#waiting.splice(this.#waiting.indexOf(batch), 1);
    this.#wake();
    const items: BatchItem[] = [];
    for (const item of batch.items) {
      if (this.#mayStart(item)) items.push(item);
      else this.#giveBack(item);
    }
    if (items.length === 0) return;
    for (const { original } of items) if (original !== undefined) original.awaitsBatch = false;
    this.#running += 1;
    this.#runningMessages += items.length;
    if (this.#freeSlots === 0) this.#busy = { sinceMs: this.clock.monotonicMs(), untilMs: -Infinity };
    this.limits.resize();
    // A failure may open the circuit breaker or slow a tenant, which the next batch must see.
    if (!(await runBatch(batch.handler, items))) await sleep(this.clock, 0);
    if (this.#freeSlots === 0) this.#busy.untilMs = this.clock.monotonicMs();
    this.#running -= 1;
    this.#runningMessages -= items.length;
    this.limits.resize();
    this.#wake();
  }

  #mayStart({ message, original }: BatchItem): boolean {
    if (isAborted(message)) return false;
    if (original === undefined) return true;
    return original.expiresAtMs > this.clock.monotonicMs() && !this.limits.isWithheld(original);
  }

  /** The abort fails the delivery even if an interceptor swallows the error. */
  #giveBack({ message, original, reject }: BatchItem): void {
    const detail = `${this.handlerName}: the message left its batch before that started`;
    if (!isAborted(message)) original?.abort(new TrunklineError('ABORTED', detail));
    // An interceptor's own message cannot be aborted, and must not use an attempt either.
    reject(isAborted(message) ? message.signal.reason : new RetryLater(0, detail));
  }
}
