import { Reject } from '@trunkline/bus';

/** What a handler has said about its event. An error is a `nack`. */
export type Verdict = 'ack' | Error;

/** The methods of an amqplib channel that need RabbitMQ itself. */
export const UNSUPPORTED_METHODS = [
  'publish',
  'sendToQueue',
  'consume',
  'cancel',
  'get',
  'prefetch',
  'recover',
  ...['assert', 'check', 'delete', 'bind', 'unbind'].flatMap((verb) => [`${verb}Queue`, `${verb}Exchange`]),
];

/** The value of `getChannelRef()`. It passes each `ack` and `nack` to the run that waits for it. */
export class RmqChannel {
  /** The events that can still be settled, in order of delivery. */
  readonly #unsettled = new Map<object, (verdict: Verdict) => void>();
  readonly #logError: (text: string) => void;
  #deliveries = 0;

  constructor(logError: (text: string) => void) {
    this.#logError = logError;
    for (const name of UNSUPPORTED_METHODS) Reflect.set(this, name, () => unsupported(`channel.${name}()`));
  }

  ack(message: object, allUpTo = false): void {
    this.#settle(message, allUpTo, 'ack');
  }

  nack(message: object, allUpTo = false, requeue = true): void {
    if (this.#settle(message, allUpTo, refusal(requeue))) return;
    const why = 'it is a request, or an event that has finished; with noAck: false, an event waits for its ack or nack';
    this.#logError(`nack has no effect on a message of ${String(fieldsOf(message).routingKey)}: ${why}`);
  }

  reject(message: object, requeue = true): void {
    this.nack(message, false, requeue);
  }

  ackAll(): void {
    for (const message of this.#unsettled.keys()) this.ack(message);
  }

  nackAll(requeue = true): void {
    for (const message of this.#unsettled.keys()) this.nack(message, false, requeue);
  }

  nextDeliveryTag(): number {
    return ++this.#deliveries;
  }

  /** Passes the first verdict on a message to `listener`, unless the returned function has been called. */
  expectVerdict(message: object, listener: (verdict: Verdict) => void): () => void {
    this.#unsettled.set(message, listener);
    return () => void this.#unsettled.delete(message);
  }

  /** As in AMQP, a message is identified by its delivery tag. Returns false if it was not waiting. */
  #settle(message: object, allUpTo: boolean, verdict: Verdict): boolean {
    const { deliveryTag: tag = NaN } = fieldsOf(message);
    const isMeant = (each: object): boolean =>
      allUpTo ? fieldsOf(each).deliveryTag! <= tag : fieldsOf(each).deliveryTag === tag;
    const meant = !allUpTo && this.#unsettled.has(message) ? [message] : [...this.#unsettled.keys()].filter(isMeant);
    for (const each of meant) {
      this.#unsettled.get(each)?.(verdict);
      this.#unsettled.delete(each);
    }
    return meant.length > 0;
  }
}

/** Fails without a retry, which would only repeat what the handler has done so far. */
export function unsupported(what: string): never {
  throw new Reject(`${what} is not supported by trunkline/transport; send with a ClientProxy instead`);
}

function refusal(requeue: boolean): Error {
  return requeue ? new Error('the handler called nack') : new Reject('the handler called nack without requeueing');
}

function fieldsOf(message: { readonly fields?: object } | undefined): { deliveryTag?: number; routingKey?: string } {
  return message?.fields ?? {};
}
