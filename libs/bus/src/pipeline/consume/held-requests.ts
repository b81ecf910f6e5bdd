import { InFlight, type Placed } from '@trunkline/kernel';
import type { Deliver, Subscription } from '../../core/engine.js';
import { TrunklineError } from '../../core/errors/error.js';

/**
 * The deadline with which the subscription is closed. It is far away, because `giveUp` ends the wait at the real
 * deadline.
 */
const HOLD_MS_MAX = 86_400_000;

/**
 * Keeps the running requests of a responder that has stopped. The responder's subscription starts to close immediately,
 * so that new requests go to other instances. The time left for the running requests is not known at that point,
 * because it depends on the application's shutdown hooks.
 */
export class HeldRequests {
  readonly #pending = new InFlight<Placed & { readonly reject: (reason: unknown) => void }>();
  /** Set by `leave`. Resolves when the subscription has closed. */
  closed: Promise<void> | undefined;
  #givenUp: TrunklineError | undefined;

  wrap(deliver: Deliver): Deliver {
    return (delivery) =>
      new Promise((resolve, reject) => {
        if (this.#givenUp !== undefined) return reject(this.#givenUp);
        const running = deliver(delivery);
        const request = { reject, place: undefined };
        this.#pending.add(request);
        running.then(
          () => {
            this.#pending.delete(request);
            resolve();
          },
          (reason: unknown) => {
            this.#pending.delete(request);
            reject(reason);
          },
        );
      });
  }

  leave(subscription: Subscription | undefined): void {
    this.closed = Promise.resolve(subscription?.close(HOLD_MS_MAX));
    this.closed.catch(() => {}); // The consumer's `close` reports it.
  }

  /** After `leave`, fails the deliveries that are still running, so that other responders get them. */
  giveUp(): void {
    if (this.closed === undefined) return;
    this.#givenUp = new TrunklineError('CLOSED', 'the responder has closed');
    for (const { reject } of this.#pending) reject(this.#givenUp);
  }
}
