import type { DeniedFrame, ResponderState } from '@trunkline/call-router';
import type { Clock, Timer } from '@trunkline/kernel';
import { TrunklineError } from '../../core/errors/error.js';
import { IdleWaiter, waitAtMost } from '../../core/waiting.js';
import type { CallConnection } from './call-connection.js';

const DENIED_RETRY_MS = 2_000;

/**
 * What a responder reports to its router: its number of slots, its state, and the ids of the requests that it is
 * running.
 */
export interface Offer {
  readonly slots: number;
  readonly state: ResponderState;
  readonly running: () => string[];
}

/**
 * Keeps a call's router informed of one responder's slots and state, and registers the responder again after each
 * reconnect.
 */
export class Attachment {
  #isOnConnection = false;
  #wasAttached = false;
  #isReleased = false;
  #unanswered = 0;
  #reported: Pick<Offer, 'slots' | 'state'> | undefined;
  #denial: TrunklineError | undefined;
  #retry: Timer | undefined;
  #roundTrip: { pending: number; readonly done: (isAnswered: boolean) => void } | undefined;
  readonly #answered = new IdleWaiter(() => this.#isSettled);

  constructor(
    private readonly connection: CallConnection,
    private readonly clock: Clock,
    private readonly offer: () => Offer,
  ) {}

  get reportedSlots(): number | undefined {
    return this.#reported?.slots;
  }

  /** For health: why the responder is not attached, if the router has denied it or is unreachable. */
  get problem(): string | undefined {
    return this.#denial?.message ?? this.connection.problem;
  }

  /** Sends the responder's current slots and state to the router, unless the router already has them. */
  report(): void {
    if (this.connection.state !== 'up') return;
    const { slots, state, running } = this.offer();
    if (this.#reported?.slots === slots && this.#reported.state === state) return;
    const { call } = this.connection;
    const ids = this.#isOnConnection ? [] : running();
    this.connection.send({ kind: 'attach', call, slots, state, running: ids, isResumed: this.#wasAttached });
    this.#reported = { slots, state };
    this.#isOnConnection = true;
    this.#unanswered += 1;
  }

  /**
   * Sends the responder's slots and state even if they are unchanged. The router's confirmation then proves that it has
   * received all earlier frames.
   */
  reportAgain(): void {
    this.#reported = undefined;
    this.report();
  }

  /**
   * Resolves once the router has confirmed the responder's latest slots and state, or the call turns out to have no
   * router. Rejects after `timeoutMs`, and if the router has denied the responder or is unreachable.
   */
  async confirmed(timeoutMs: number): Promise<void> {
    const isSettled = await waitAtMost(this.clock, timeoutMs, this.#answered.wait());
    const error = this.#denial ?? this.connection.error;
    if (error !== undefined) throw error;
    const detail = `${this.connection.call}: its router did not accept the responder within ${timeoutMs} ms`;
    if (!isSettled) throw new TrunklineError('ENGINE_UNAVAILABLE', detail);
  }

  /**
   * Makes a round trip to the router. Calls `done(true)` once all frames that the router has sent so far have arrived,
   * or `done(false)` if the responder is not attached or loses its connection. Only one round trip may be pending at a
   * time.
   */
  roundTrip(done: (isAnswered: boolean) => void): void {
    if (!this.#isOnConnection || this.connection.state !== 'up') return done(false);
    this.reportAgain();
    this.#roundTrip = { pending: this.#unanswered, done };
  }

  connectionChanged(): void {
    this.#reset();
    this.report();
    this.#answered.changed();
  }

  attached(): void {
    this.#wasAttached = true;
    this.#denial = undefined;
    this.#unanswered = Math.max(0, this.#unanswered - 1);
    if (this.#roundTrip !== undefined && --this.#roundTrip.pending === 0) this.#endRoundTrip(true);
    this.#answered.changed();
  }

  denied({ code, message }: DeniedFrame): void {
    this.#denial = new TrunklineError(code, message);
    this.#reset();
    this.#retry = this.clock.after(DENIED_RETRY_MS, () => this.report());
    this.#answered.changed();
  }

  /**
   * Stops waiting for the router's confirmations, for example because a new handler for this call in the same process
   * takes over.
   */
  release(): void {
    this.#isReleased = true;
    this.#reset();
    this.#answered.changed();
  }

  detach(): void {
    this.release();
    this.connection.send({ kind: 'detach', call: this.connection.call });
  }

  get #isSettled(): boolean {
    if (this.#isReleased) return true;
    const { state, error } = this.connection;
    return state === 'down' ? error?.retriable === false : this.#unanswered === 0;
  }

  #endRoundTrip(isAnswered: boolean): void {
    const roundTrip = this.#roundTrip;
    this.#roundTrip = undefined;
    roundTrip?.done(isAnswered);
  }

  #reset(): void {
    this.#endRoundTrip(false);
    this.#retry?.cancel();
    this.#isOnConnection = false;
    this.#reported = undefined;
    this.#unanswered = 0;
  }
}
