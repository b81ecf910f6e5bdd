import { soon } from '@trunkline/kernel';
import { HEADER, headerNumber } from '../../core/messages/headers.js';
import type { Attachment } from './attachment.js';
import type { RoutedRequest } from './routed-delivery.js';

/** From this delay on, a request is treated as having waited in the socket while this process was blocked or frozen. */
const STALL_MS = 250;

interface RequestStarter {
  start(request: RoutedRequest): void;
  giveBack(request: RoutedRequest): void;
}

/**
 * Delays the start of newly arrived requests until the responder has read any `abort` frames that the router sent after
 * them, so that it does not run a request that is already cancelled. Usually, waiting until the end of the tick is
 * enough. After the event loop was blocked or the process was frozen, many socket reads may be pending, so the requests
 * wait for a round trip to the router.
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
    // If the connection is lost before the round trip ends, any `abort` frames are lost too. A request may then have
    // waited for the whole gap, so it is given back if its deadline is shorter than that.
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
 * Whether a request may have waited while this process was blocked, as opposed to arriving after an idle period. After
 * such a wait, the remaining time that the router sent disagrees with the caller's wall-clock deadline, so no timer is
 * needed to detect it. Clock skew between the hosts looks the same, but only costs a round trip.
 */
function mayBeDelayed({ headers, timestampMs, route }: RoutedRequest): boolean {
  const remainingByCallerMs = (headerNumber(headers, HEADER.deadline) ?? Infinity) - timestampMs;
  return Math.abs(route.deadlineMs - route.arrivedMs - remainingByCallerMs) >= STALL_MS;
}
