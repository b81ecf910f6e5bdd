import { soon } from '@trunkline/kernel';
import { HEADER, headerNumber } from '../../core/messages/headers.js';
import type { Attachment } from './attachment.js';
import type { RoutedRequest } from './routed-delivery.js';

/** A shorter stall is ignored. */
const STALL_MS = 250;

interface RequestStarter {
  start(request: RoutedRequest): void;
  giveBack(request: RoutedRequest): void;
}

/**
 * Holds a responder's requests until it has read the `abort` frames that follow them. Usually that takes until the end
 * of the tick. After a blocked event loop or a freeze, many reads may be pending, so it takes a round trip.
 */
export class ArrivedRequests {
  #requests: RoutedRequest[] = [];

  constructor(
    /** When the previous requests arrived, on the monotonic clock. */
    private lastArrivedMs: number,
    private readonly attachment: Attachment,
    private readonly starter: RequestStarter,
  ) {}

  get count(): number {
    return this.#requests.length;
  }

  add(request: RoutedRequest): void {
    if (this.#requests.push(request) === 1) soon(this.#check);
  }

  readonly #check = (): void => {
    const oldest = this.#requests[0]!;
    const gapMs = oldest.route.arrivedMs - this.lastArrivedMs;
    this.lastArrivedMs = oldest.route.arrivedMs;
    if (gapMs < STALL_MS || !mayBeDelayed(oldest)) return this.#start(0);
    // If the connection is lost instead, so are the aborts, and a request may have waited for the whole gap.
    this.attachment.roundTrip((isAnswered) => soon(() => this.#start(isAnswered ? 0 : gapMs)));
  };

  #start(uncertainMs: number): void {
    const requests = this.#requests;
    this.#requests = [];
    for (const request of requests) {
      if (request.route.deadlineMs - request.route.arrivedMs < uncertainMs) this.starter.giveBack(request);
      else this.starter.start(request);
    }
  }
}

/**
 * Tells a stall from an idle time without a timer: after a stall, the remaining time that the router sent disagrees with
 * the caller's wall-clock deadline. Clocks that differ look the same, which only costs a round trip.
 */
function mayBeDelayed({ headers, timestampMs, route }: RoutedRequest): boolean {
  const remainingByCallerMs = (headerNumber(headers, HEADER.deadline) ?? Infinity) - timestampMs;
  return Math.abs(route.deadlineMs - route.arrivedMs - remainingByCallerMs) >= STALL_MS;
}
