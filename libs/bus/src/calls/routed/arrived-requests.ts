import { soon } from '@trunkline/kernel';
import type { Stall, StallDetector } from '../../engine-kit/stall-detector.js';
import type { Attachment } from './attachment.js';
import type { RoutedRequest } from './routed-delivery.js';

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
  #knownStall: Stall | undefined;

  constructor(
    private readonly stalls: StallDetector | undefined,
    private readonly attachment: Attachment,
    private readonly starter: RequestStarter,
  ) {
    this.#knownStall = stalls?.latest();
  }

  get count(): number {
    return this.#requests.length;
  }

  add(request: RoutedRequest): void {
    if (this.#requests.push(request) === 1) soon(this.#check);
  }

  readonly #check = (): void => {
    const stall = this.stalls?.latest();
    if (stall === undefined || stall === this.#knownStall) return this.#start(0);
    this.#knownStall = stall;
    // If the connection is lost instead, so are the aborts, and a request may have waited for the whole stall.
    this.attachment.roundTrip((isAnswered) => soon(() => this.#start(isAnswered ? 0 : stall.durationMs)));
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
