import { type Clock, fromUtf8 } from '@trunkline/kernel';
import { type Codec, isPromise } from '../core/codec.js';
import type { Contract } from '../core/contract.js';
import { EncodedPayload, UNDEFINED_PAYLOAD, encodePayload } from '../core/encoding.js';
import { TrunklineError } from '../core/error.js';
import type { SendExchange, SendNext } from '../core/interceptor.js';
import type { BusLimits } from '../core/limits.js';
import { errorMessage } from '../core/thrown-value.js';
import { IdleWaiter } from '../core/waiting.js';

/**
 * Validates outgoing payloads by decoding their bytes as the receiver will. The bytes that passed are the bytes that are
 * sent, even if the caller changes its object while an asynchronous validator runs.
 */
export class SendValidator {
  /** For each channel and key: resolves when its last waiting send has been passed on or has failed. */
  readonly #tails = new Map<string, Promise<void>>();
  #pending = 0;
  readonly #empty = new IdleWaiter(() => this.#pending === 0);

  constructor(
    private readonly clock: Clock,
    private readonly limits: BusLimits,
  ) {}

  /**
   * A send that validates its payload, then calls `next`. Validators run concurrently, but sends with the same key reach
   * `next` in the order of their calls. An invalid send fails alone.
   */
  before(contract: Contract, next: SendNext): SendNext {
    return (exchange) => this.#send(contract, exchange, next);
  }

  #send(contract: Contract, exchange: SendExchange, next: SendNext): Promise<unknown> {
    const { name } = contract;
    const { maxPendingSends } = this.limits;
    if (this.#pending >= maxPendingSends) {
      const detail = `${name}: ${maxPendingSends} sends are waiting for validation (limits.maxPendingSends)`;
      throw new TrunklineError('OVERLOADED', `${detail}; await earlier sends first`);
    }
    const isTombstone = contract.kind === 'topic' && contract.tombstones && exchange.payload === null;
    const codec = 'codec' in contract ? contract.codec : contract.request;
    const checked = isTombstone ? null : this.check(codec, name, exchange.payload);
    const queue = queueOf(contract, exchange.options.key ?? undefined);
    const previous = queue === undefined ? undefined : this.#tails.get(queue);
    const proceed = (payload: unknown): Promise<unknown> => next({ ...exchange, payload });
    if (previous === undefined && !isPromise(checked)) return proceed(checked);
    return this.#sendInOrder(queue, previous, checked, proceed);
  }

  /** The payload, encoded and valid. Throws or rejects with `INVALID_PAYLOAD`, `ENCODE_FAILED` or `TIMED_OUT`. */
  check(codec: Codec<unknown, never>, channel: string, payload: unknown): EncodedPayload | Promise<EncodedPayload> {
    const encoded = new EncodedPayload(encodePayload(codec, channel, payload as never));
    if (codec.validates !== true) return encoded;
    try {
      const decoded = encoded.bytes === UNDEFINED_PAYLOAD ? codec.decodeUndefined?.() : codec.decode(encoded.bytes);
      return isPromise(decoded) ? this.#settled(channel, decoded).then(() => encoded) : encoded;
    } catch (reason) {
      throw validationError(channel, reason);
    }
  }

  /** Resolves when no send is waiting here. */
  idle(): Promise<void> {
    return this.#empty.wait();
  }

  async #sendInOrder(
    queue: string | undefined,
    previous: Promise<void> | undefined,
    checked: unknown,
    proceed: (payload: unknown) => Promise<unknown>,
  ): Promise<unknown> {
    let finish = (): void => {};
    const tail = new Promise<void>((resolve) => (finish = resolve));
    if (queue !== undefined) this.#tails.set(queue, tail);
    this.#pending += 1;
    let sending: Promise<unknown>;
    try {
      // A failed send waits for its predecessor too, or its successor could overtake that predecessor.
      const [result] = await Promise.allSettled([checked, previous]);
      if (result.status === 'rejected') throw result.reason;
      sending = proceed(result.value);
    } finally {
      if (queue !== undefined && this.#tails.get(queue) === tail) this.#tails.delete(queue);
      finish();
      this.#pending -= 1;
      this.#empty.changed();
    }
    return await sending;
  }

  #settled(channel: string, validating: Promise<unknown>): Promise<unknown> {
    const { validationTimeoutMs } = this.limits;
    return new Promise((resolve, reject) => {
      const timer = this.clock.after(validationTimeoutMs, () => {
        const detail = `${channel}: validation took more than ${validationTimeoutMs} ms (limits.validationTimeoutMs)`;
        reject(new TrunklineError('TIMED_OUT', `${detail}; the message was not sent`));
      });
      validating
        .then(resolve, (reason: unknown) => reject(validationError(channel, reason)))
        .finally(() => timer.cancel());
    });
  }
}

/** Events and jobs without a key keep their order too, as they do without validation. Requests without a key have none. */
function queueOf(contract: Contract, key: string | Uint8Array | undefined): string | undefined {
  if (key === undefined) return 'codec' in contract ? contract.name : undefined;
  return `${contract.name} ${typeof key === 'string' ? key : fromUtf8(key)}`;
}

function validationError(channel: string, reason: unknown): TrunklineError {
  if (reason instanceof TrunklineError && reason.code === 'INVALID_PAYLOAD') {
    return new TrunklineError('INVALID_PAYLOAD', `${channel}: ${reason.detail}`, { details: reason.details });
  }
  const detail = `${channel}: the payload could not be validated: ${errorMessage(reason)}`;
  return new TrunklineError('ENCODE_FAILED', detail, { cause: reason });
}
