import { type Timer, backoffDelayMs, sleep } from '@trunkline/kernel';
import type { BusContext } from '../context.js';
import { TrunklineError, abortedError } from '../errors/error.js';
import type { SendLimit } from '../send-limit.js';

/** Less is too short for another attempt. */
const MIN_RETRY_MS = 100;
const BACKOFF = { initialMs: 50, maxMs: 500 };

/** Returns undefined if there is nothing to do. */
type SetUp = () => Promise<unknown> | undefined;

/** The first connection to a server. */
export interface Connection {
  readonly opened: Promise<unknown>;
  /** Set in a background start, which may never connect, so that the waits need limits. */
  readonly background?: { readonly waiting: SendLimit; readonly reason: () => string };
}

/** The send, call or operation that waits. */
export interface Waiting {
  /** Undefined once the bus has connected. */
  readonly connection?: Connection | undefined;
  readonly signal?: AbortSignal | undefined;
  /** Set by the queue. It ends the wait with an error. */
  withdraw?: ((reason: unknown) => void) | undefined;
}

interface Waiter {
  readonly setUp: SetUp;
  /** Undefined for an event or job. */
  readonly timeoutMs: number | undefined;
  readonly settle: (error?: unknown) => void;
  sinceMs: number;
  timer?: Timer | undefined;
}

interface SendQueue {
  readonly waiters: Set<Waiter>;
  readonly closed: AbortController;
  /** Set once an attempt has found the engine unavailable. `sendMs` is for how long a send then waits. */
  outage?: { readonly error: TrunklineError; readonly sendMs: number };
}

/**
 * One queue for each channel that is not ready. Its sends, and the operations on its jobs, wait there for the connection,
 * the queue's store and the channel, and continue in the order of their calls. They share each attempt at a set-up. In an
 * outage the set-up is retried while any of them has time left.
 */
export class SendQueues {
  readonly #queues = new Map<string, SendQueue>();
  #sends = 0;

  /** `onTimedOut` is called for a send whose channel could not be set up within the delivery timeout. */
  constructor(
    private readonly deps: Pick<BusContext, 'engine' | 'clock' | 'limits'>,
    private readonly onTimedOut?: (channel: string, error: TrunklineError) => void,
  ) {}

  /**
   * Returns undefined if the caller can continue immediately. `name` is the channel, or ends with a space and the channel.
   * A send has no `timeoutMs`, and gets the engine's delivery timeout. The sends of one name must have the same `setUp`,
   * and so must its other waiters. Throws `OVERLOADED` if too many wait for the connection.
   */
  wait(name: string, setUp: SetUp, timeoutMs?: number, waiting?: Waiting): Promise<void> | undefined {
    const known = this.#queues.size === 0 ? undefined : this.#queues.get(name);
    if (known !== undefined) return this.#add(name, known, setUp, timeoutMs, waiting);
    const connection = waiting?.connection;
    const first = connection === undefined ? setUp() : undefined;
    if (connection === undefined && first === undefined) return undefined;
    const queue: SendQueue = { waiters: new Set(), closed: new AbortController() };
    const turn = this.#add(name, queue, setUp, timeoutMs, waiting);
    this.#queues.set(name, queue);
    void this.#serve(name, queue, connection, first);
    return turn;
  }

  has(name: string): boolean {
    return this.#queues.size > 0 && this.#queues.has(name);
  }

  /** Identifies the queue that has waited longest, while sends are waiting. */
  get oldest(): object | undefined {
    return this.#sends === 0 ? undefined : this.#queues.values().next().value;
  }

  /** Rejects those that are waiting. Returns their channels. */
  failAll(error: TrunklineError): readonly string[] {
    const awaited = [...this.#queues].filter(([, { waiters }]) => waiters.size > 0);
    for (const [, { waiters }] of awaited) for (const { settle } of waiters) settle(error);
    return awaited.map(([name]) => channelOf(name));
  }

  close(): void {
    for (const [name, { waiters, closed }] of this.#queues) {
      closed.abort();
      const error = new TrunklineError('CLOSED', `${channelOf(name)}: closed before it was sent`);
      for (const { settle } of waiters) settle(error);
    }
  }

  #add(name: string, queue: SendQueue, setUp: SetUp, timeoutMs?: number, waiting: Waiting = {}): Promise<void> {
    const { clock, limits } = this.deps;
    const { signal, connection: { background } = {} } = waiting;
    if (signal?.aborted === true) return Promise.reject(abortedError(channelOf(name), signal));
    const limit = timeoutMs === undefined ? undefined : background?.waiting; // A send counts itself, with its size.
    limit?.check(channelOf(name));
    limit?.add();
    const { promise, resolve, reject } = Promise.withResolvers<void>();
    const onAbort = (): void => settle(abortedError(channelOf(name), signal));
    const settle = (error?: unknown): void => {
      if (!queue.waiters.delete(waiter)) return;
      waiter.timer?.cancel();
      signal?.removeEventListener('abort', onAbort);
      limit?.remove();
      if (timeoutMs === undefined) this.#sends -= 1;
      if (timeoutMs === undefined && queue.outage !== undefined && error === queue.outage.error)
        this.onTimedOut?.(channelOf(name), queue.outage.error);
      if (error === undefined) resolve();
      else reject(error);
    };
    const waiter: Waiter = { setUp, timeoutMs, settle, sinceMs: clock.monotonicMs() };
    if (timeoutMs === undefined) this.#sends += 1;
    queue.waiters.add(waiter);
    signal?.addEventListener('abort', onAbort);
    waiting.withdraw = settle;
    if (background !== undefined) {
      const waitMs = Math.min(timeoutMs || Infinity, limits.connectWaitMs);
      waiter.timer = clock.after(waitMs, () => {
        const detail = `not sent after waiting ${waitMs} ms for a connection; ${background.reason()}`;
        settle(new TrunklineError('ENGINE_UNAVAILABLE', `${channelOf(name)}: ${detail}`));
      });
    }
    this.#startOutageTimer(queue, waiter);
    return promise;
  }

  /** Returns false unless the waiter has time to wait out an outage. */
  #startOutageTimer(queue: SendQueue, waiter: Waiter): boolean {
    const { clock } = this.deps;
    if (queue.outage === undefined) return false;
    // A call fails just before its timeout, so that its error names the outage.
    const waitMs = waiter.timeoutMs === undefined ? queue.outage.sendMs : waiter.timeoutMs - MIN_RETRY_MS;
    const leftMs = waiter.sinceMs + waitMs - clock.monotonicMs();
    if (leftMs >= MIN_RETRY_MS) waiter.timer ??= clock.after(leftMs, () => waiter.settle(queue.outage!.error));
    return waiter.timer !== undefined;
  }

  async #serve(name: string, queue: SendQueue, connection?: Connection, first?: Promise<unknown>): Promise<void> {
    const { clock, engine } = this.deps;
    const { waiters } = queue;
    if (connection !== undefined) await this.#connect(queue, connection);
    for (let attempt = 1; waiters.size > 0; attempt++) {
      const sinceMs = clock.monotonicMs();
      const head = waiters.values().next().value!;
      // A send needs its channel, which an operation such as `status` must not create.
      const isLikeHead = ({ timeoutMs }: Waiter): boolean =>
        (timeoutMs === undefined) === (head.timeoutMs === undefined);
      try {
        await ((attempt === 1 ? first : undefined) ?? head.setUp());
        for (const waiter of waiters) {
          if (!isLikeHead(waiter)) break;
          waiter.settle();
        }
        await Promise.resolve(); // The queue stays until they have continued, so that nothing overtakes them.
      } catch (error) {
        const tookMs = clock.monotonicMs() - sinceMs;
        const isOutage = error instanceof TrunklineError && error.code === 'ENGINE_UNAVAILABLE';
        if (isOutage) queue.outage = { error, sendMs: engine.capabilities.setUpTimeouts?.deliveryMs ?? tookMs };
        for (const waiter of waiters)
          if (isOutage ? !this.#startOutageTimer(queue, waiter) : isLikeHead(waiter)) waiter.settle(error);
        const delayMs = backoffDelayMs(BACKOFF, attempt) - tookMs;
        if (isOutage && waiters.size > 0 && delayMs > 0) await sleep(clock, delayMs, queue.closed.signal);
      }
    }
    this.#queues.delete(name);
  }

  /** The time for the set-up starts when the connection has opened. */
  async #connect({ waiters }: SendQueue, { opened }: Connection): Promise<void> {
    try {
      await opened;
    } catch (error) {
      for (const { settle } of waiters) settle(error);
    }
    for (const waiter of waiters) {
      waiter.timer?.cancel();
      waiter.timer = undefined;
      waiter.sinceMs = this.deps.clock.monotonicMs();
    }
  }
}

function channelOf(name: string): string {
  return name.slice(name.lastIndexOf(' ') + 1);
}
