import type { Clock } from '@trunkline/kernel';
import { type Codec, isPromise } from '../../core/contracts/codec.js';
import type { Contract } from '../../core/contracts/contract.js';
import { EncodedPayload, UNDEFINED_PAYLOAD, encodePayload } from './payload-encoder.js';
import { TrunklineError } from '../../core/errors/error.js';
import { checkSentRequest } from '../../core/errors/error-response.js';
import type { SendExchange, SendNext } from '../../core/interceptor.js';
import type { BusLimits } from '../../core/options/limits.js';
import { errorMessage } from '../../core/errors/thrown-value.js';
import { SendOrder } from './send-order.js';

/**
 * Validates outgoing payloads by decoding their bytes as the receiver will. The bytes that passed are the bytes that are
 * sent, even if the caller changes its object while an asynchronous validator runs.
 */
export class SendValidator {
  readonly #order: SendOrder;

  constructor(
    private readonly clock: Clock,
    private readonly limits: BusLimits,
  ) {
    this.#order = new SendOrder(limits, { name: 'validation' });
  }

  /**
   * A send that validates its payload, then calls `next`. Validators run concurrently, but sends with the same key reach
   * `next` in the order of their calls. An invalid send fails alone.
   */
  before(contract: Contract, next: SendNext): SendNext {
    return (exchange) => this.#send(contract, exchange, next);
  }

  #send(contract: Contract, exchange: SendExchange, next: SendNext): Promise<unknown> {
    const { name } = contract;
    this.#order.waiting.check(name);
    const isTombstone = contract.kind === 'topic' && contract.tombstones && exchange.payload === null;
    const checked = isTombstone ? null : this.#checkSent(contract, exchange.payload);
    const rest = { ...exchange, payload: undefined }; // A waiting send must not keep the caller's object.
    return this.#order.after(contract, rest.options.key, checked, (payload) => next({ ...rest, payload }));
  }

  #checkSent(contract: Contract, payload: unknown): EncodedPayload | Promise<EncodedPayload> {
    if ('codec' in contract) return this.check(contract.codec, contract.name, payload);
    return checkSentRequest(() => this.check(contract.request, contract.name, payload));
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
    return this.#order.idle();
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

function validationError(channel: string, reason: unknown): TrunklineError {
  if (reason instanceof TrunklineError && reason.code === 'INVALID_PAYLOAD') {
    return new TrunklineError('INVALID_PAYLOAD', `${channel}: ${reason.detail}`, { details: reason.details });
  }
  const detail = `${channel}: the payload could not be validated: ${errorMessage(reason)}`;
  return new TrunklineError('ENCODE_FAILED', detail, { cause: reason });
}
