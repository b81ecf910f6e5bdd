import { Deque } from '@trunkline/kernel';
import type { RequestFrame } from './frames.js';
import type { QueueBudget } from './queue-budget.js';
import type { AttachedResponder } from './responders.js';
import type { RoutedRequest } from './routed-request.js';

/** Accounts for the router's own objects, so that empty requests are bounded too. */
const OVERHEAD_BYTES = 512;

/** Who may start a request: any responder, the owner of its key, or nobody until its key has an owner. */
export type Destination = 'any' | AttachedResponder | 'nobody';

/** The requests of one call that wait for a slot, oldest first. A removed request leaves its line lazily. */
export class RequestQueue {
  #lines = new Map<Destination, Deque<RoutedRequest>>();
  #size = 0;
  #lastOrder = 0;

  constructor(private readonly budget: QueueBudget) {}

  get size(): number {
    return this.#size;
  }

  /** Includes the requests that were removed since the last `snapshot`. */
  lengthFor(destination: Destination): number {
    return this.#lines.get(destination)?.length ?? 0;
  }

  /** Returns false if the budget is used up. */
  add(request: RoutedRequest, frame: RequestFrame, destination: Destination): boolean {
    if (!this.budget.acquire(bytesOf(frame))) return false;
    // The frame's bytes may be views of a far larger buffer, which the budget does not count.
    request.frame = { ...frame, body: new Uint8Array(frame.body), key: frame.key && new Uint8Array(frame.key) };
    this.#size += 1;
    this.#lastOrder += 1;
    request.order = frame.isResent ? -this.#lastOrder : this.#lastOrder;
    if (frame.isResent) this.#line(destination).unshift(request);
    else this.#line(destination).push(request);
    return true;
  }

  remove(request: RoutedRequest): void {
    if (request.frame === undefined) return;
    this.budget.release(bytesOf(request.frame));
    request.frame = undefined;
    this.#size -= 1;
    if (this.#size === 0) this.#lines.clear();
  }

  /** The oldest request that this responder may start. */
  firstFor(responder: AttachedResponder): RoutedRequest | undefined {
    if (this.#size === 0) return undefined;
    const shared = this.#first('any');
    const own = this.#first(responder);
    return shared === undefined || (own !== undefined && own.order < shared.order) ? own : shared;
  }

  /** All requests with their destinations. */
  snapshot(): (readonly [Destination, readonly RoutedRequest[]])[] {
    return [...this.#lines].map(([destination, line]) => {
      line.retain(({ frame }) => frame !== undefined);
      return [destination, [...line]];
    });
  }

  /** Assigns every request again, after the owners of keys have changed. */
  reassign(destinationOf: (frame: RequestFrame) => Destination): void {
    const requests = this.snapshot().flatMap(([, line]) => line);
    this.#lines = new Map();
    for (const request of requests.sort((a, b) => a.order - b.order)) {
      this.#line(destinationOf(request.frame!)).push(request);
    }
  }

  #first(destination: Destination): RoutedRequest | undefined {
    const line = this.#lines.get(destination);
    while (line?.isEmpty === false && line.peek()!.frame === undefined) line.shift();
    return line?.peek();
  }

  #line(destination: Destination): Deque<RoutedRequest> {
    let line = this.#lines.get(destination);
    if (line === undefined) this.#lines.set(destination, (line = new Deque()));
    return line;
  }
}

function bytesOf({ body, key }: RequestFrame): number {
  return OVERHEAD_BYTES + body.byteLength + (key?.byteLength ?? 0);
}
