import { RunTimes } from '@trunkline/call-router';
import { type Clock, EMPTY_BYTES } from '@trunkline/kernel';
import type { Delivery, OutgoingMessage } from '../core/engine.js';
import { TrunklineError } from '../core/errors/error.js';
import { HEADER, headerNumber } from '../core/messages/headers.js';
import { type AcceptedRequest, replyHeaders } from './accepted-request.js';
import { errorFrame } from './frames.js';

/** A request that is younger than this share of its timeout has only travelled, not waited. */
const TRAVEL_SHARE = 0.1;
/**
 * The error text of a request that a responder sheds under overload. Callers recognize such a request by this exact
 * text, so it must not change.
 */
export const SHED_TEXT = 'the request waited too long to finish before its deadline';

/**
 * Rejects requests from a call's channel that have waited so long that they cannot finish before their deadline.
 * Requests arrive oldest first, so under overload every one would otherwise start just before its deadline, and none
 * would succeed.
 */
export class LoadShedder {
  readonly #runTimes = new RunTimes();
  /** When a run last ended, in milliseconds since the epoch. */
  #lastRunMs = -Infinity;

  constructor(
    private readonly clock: Pick<Clock, 'nowMs' | 'monotonicMs'>,
    /** Whether the subscription has `isRequests`. Otherwise any request may have run in a crashed owner. */
    private readonly knowsInherited = true,
  ) {}

  /** Returns the response for a request that must not start. */
  reject({ message, idBytes, to }: AcceptedRequest): OutgoingMessage | undefined {
    const { delivery } = message;
    if (!this.#isTooLate(delivery)) return undefined;
    const headers = replyHeaders(message, idBytes);
    if (this.knowsInherited && !mayHaveRun(delivery)) headers.set(HEADER.refused, EMPTY_BYTES);
    const error = new TrunklineError('OVERLOADED', SHED_TEXT);
    return errorFrame(to, headers, error);
  }

  /** Runs a request and records its duration. `run` must not reject. */
  async measure<T>(run: () => Promise<T>): Promise<T> {
    const startedMs = this.clock.monotonicMs();
    const result = await run();
    const endedMs = this.clock.monotonicMs();
    this.#runTimes.add(endedMs - startedMs, endedMs);
    this.#lastRunMs = this.clock.nowMs();
    return result;
  }

  #isTooLate({ headers, timestampMs }: Delivery): boolean {
    // An idle responder always runs a request. That renews its estimate, even if the caller's clock is behind.
    if (this.#lastRunMs <= timestampMs) return false;
    const deadlineMs = headerNumber(headers, HEADER.deadline);
    if (deadlineMs === undefined) return false;
    const nowMs = this.clock.nowMs();
    const timeoutMs = deadlineMs - timestampMs;
    return nowMs - timestampMs > timeoutMs * TRAVEL_SHARE && deadlineMs - nowMs < this.#runTimes.neededMs(timeoutMs);
  }
}

function mayHaveRun({ attempt, isInherited, headers }: Delivery): boolean {
  return attempt > 1 || isInherited === true || headers.has(HEADER.requeued);
}
