import { type Timer } from '@trunkline/kernel';
import { isPromise } from '../../core/contracts/codec.js';
import type { BusContext } from '../../core/context.js';
import type { Contract } from '../../core/contracts/contract.js';
import { TrunklineError } from '../../core/errors/error.js';
import type { BusLimits } from '../../core/options/limits.js';
import type { PendingOperations } from '../../core/lifetime/pending-operations.js';
import type { SendOptions } from '../../core/options/send-options.js';
import { SendLimit } from '../../core/send-limit.js';
import { keyText } from '../../core/messages/key-text.js';

/** An asynchronous step of the send path. */
interface Step {
  /** Completes "sends are waiting for". */
  readonly name: string;
  /** Lets a shutdown give up the step. */
  readonly sendSteps?: PendingOperations | undefined;
  /** For a step without a deadline of its own. It is called when a later send starts to wait for this one. */
  readonly startTimeout?: (channel: string, fail: (error: TrunklineError) => void) => Timer;
}

/** The last waiting send of a key. */
interface Tail {
  /** Resolves when it has been passed on or has failed. */
  readonly passed: Promise<void>;
  readonly onFollowed: () => void;
}

/**
 * Keeps the order of sends across one asynchronous step. The steps run concurrently, but sends with the same contract
 * and key continue in the order of their calls. A send whose step fails does not affect the others.
 */
export class SendOrder {
  readonly #tails = new Map<string, Tail>();
  /** Check it before starting the step. While it is idle, a send whose step was synchronous may skip {@link after}. */
  readonly waiting: SendLimit;

  constructor(
    limits: BusLimits,
    private readonly step: Step,
  ) {
    this.waiting = new SendLimit(limits, `waiting for ${step.name}`);
  }

  /**
   * Calls `proceed` with the step's result once the earlier sends of the key have proceeded, synchronously if nothing
   * waits. `bytes` is the size of a result that is already known. Throws or rejects.
   */
  after<T, R>(
    contract: Contract,
    key: SendOptions['key'],
    result: T | Promise<T>,
    proceed: (result: T) => Promise<R>,
    bytes = 0,
  ): Promise<R> {
    if (this.waiting.isIdle && !isPromise(result)) return proceed(result);
    const queue = queueOf(contract, key ?? undefined);
    if (!isPromise(result) && (queue === undefined || !this.#tails.has(queue))) return proceed(result);
    this.waiting.check(contract.name, bytes);
    return this.#sendInOrder(contract.name, queue, result, proceed, bytes);
  }

  /** Resolves when no send is waiting. */
  idle(): Promise<void> {
    return this.waiting.idle();
  }

  async #sendInOrder<T, R>(
    channel: string,
    queue: string | undefined,
    result: T | Promise<T>,
    proceed: (result: T) => Promise<R>,
    bytes: number,
  ): Promise<R> {
    let [finish, onFollowed] = [(): void => {}, (): void => {}];
    let timer: Timer | undefined;
    const passed = new Promise<void>((resolve) => (finish = resolve));
    const limited = !isPromise(result)
      ? result
      : new Promise<T>((resolve, reject) => {
          onFollowed = () => void (timer = this.step.startTimeout?.(channel, reject));
          result.then(resolve, reject);
        });
    const awaited = isPromise(limited) ? (this.step.sendSteps?.track(channel, limited) ?? limited) : limited;
    const previous = queue === undefined ? undefined : this.#tails.get(queue);
    previous?.onFollowed();
    if (queue !== undefined) this.#tails.set(queue, { passed, onFollowed });
    this.waiting.add(bytes);
    let sending: Promise<R>;
    try {
      // A failed send waits for its predecessor too, or its successor could overtake that predecessor.
      const [outcome] = await Promise.allSettled([awaited, previous?.passed]);
      if (outcome.status === 'rejected') throw outcome.reason;
      sending = proceed(outcome.value);
    } finally {
      if (queue !== undefined && this.#tails.get(queue)?.passed === passed) this.#tails.delete(queue);
      timer?.cancel();
      finish();
      this.waiting.remove(bytes);
    }
    return await sending;
  }
}

/** The order of sends across the upload of their payloads to the claim store. */
export function createClaimOrder({
  clock,
  limits,
  sendSteps,
}: Pick<BusContext, 'clock' | 'limits'> & Pick<Step, 'sendSteps'>): SendOrder {
  const { claimBlockingMs } = limits;
  return new SendOrder(limits, {
    name: 'the claim store',
    sendSteps,
    startTimeout: (channel, fail) =>
      clock.after(claimBlockingMs, () => {
        const detail = `${channel}: storing the payload blocked a later send for ${claimBlockingMs} ms (limits.claimBlockingMs)`;
        fail(new TrunklineError('STORE_UNAVAILABLE', `${detail}; the message was not sent`));
      }),
  });
}

/** Events and jobs without a key keep their order too, as they do without the step. Requests without a key have none. */
function queueOf(contract: Contract, key: string | Uint8Array | undefined): string | undefined {
  if (key === undefined) return 'codec' in contract ? contract.name : undefined;
  return `${contract.name} ${typeof key === 'string' ? key : keyText(key)}`;
}
