import { Deque } from '@trunkline/kernel';
import type { RequestFrame } from './frames.js';
import type { QueueBudget } from './queue-budget.js';
import type { AttachedResponder } from './responders.js';
import type { RoutedRequest } from './routed-request.js';

/** Added to each request's size for the router's own objects, so that the number of empty requests is limited too. */
const OVERHEAD_BYTES = 512;
/**
 * The `order` of resent requests counts up from 0, and that of all others from here, so resent requests start first.
 */
const FIRST_ORDER = 2 ** 52;

/**
 * Which responder may start a queued request: any, or only the owner of its key. None may start an `unassigned`
 * request, whose key has no owner or whose caller is backed up.
 */
export type Destination = 'any' | AttachedResponder | 'unassigned';

/**
 * The requests of one call that wait for a slot, oldest first, in one line for each destination. A removed request
 * stays in its line until it reaches the front, or until the next `snapshot`.
 */
export class RequestQueue {
  #lines = new Map<Destination, Line>();
  #size = 0;
  #bytes = 0;
  #lastOrder = 0;

  constructor(private readonly budget: QueueBudget) {}

  get size(): number {
    return this.#size;
  }

  /** The length of a destination's line. It may include requests that were removed since the last `snapshot`. */
  lengthFor(destination: Destination): number {
    return this.#lines.get(destination)?.length ?? 0;
  }

  /** Returns false if the budget is used up. */
  add(request: RoutedRequest, frame: RequestFrame, destination: Destination): boolean {
    if (!this.budget.acquire(bytesOf(frame), this.#bytes)) return false;
    this.#bytes += bytesOf(frame);
    // The frame's bytes may be views of a far larger buffer, which the budget does not count.
    request.frame = { ...frame, body: new Uint8Array(frame.body), key: frame.key && new Uint8Array(frame.key) };
    this.#size += 1;
    this.#lastOrder += 1;
    request.order = frame.isResent ? this.#lastOrder : FIRST_ORDER + this.#lastOrder;
    this.#line(destination).push(request);
    return true;
  }

  remove(request: RoutedRequest): void {
    if (request.frame === undefined) return;
    this.budget.release(bytesOf(request.frame));
    this.#bytes -= bytesOf(request.frame);
    request.frame = undefined;
    this.#size -= 1;
    if (this.#size === 0) this.#lines.clear();
  }

  /** The oldest request that this responder may start. */
  firstFor(responder: AttachedResponder): RoutedRequest | undefined {
    if (this.#size === 0) return undefined;
    const shared = this.#lines.get('any')?.first();
    const own = this.#lines.get(responder)?.first();
    return shared === undefined || (own !== undefined && own.order < shared.order) ? own : shared;
  }

  /** All requests with their destinations. */
  snapshot(): (readonly [Destination, readonly RoutedRequest[]])[] {
    return [...this.#lines].map(([destination, line]) => [destination, line.snapshot()]);
  }

  /** Recomputes the destination of every queued request, as is needed after the owners of keys have changed. */
  reassign(destinationOf: (request: RoutedRequest) => Destination): void {
    const requests = this.snapshot().flatMap(([, line]) => line);
    this.#lines = new Map();
    for (const request of requests.sort((a, b) => a.order - b.order)) {
      this.#line(destinationOf(request)).push(request);
    }
  }

  #line(destination: Destination): Line {
    let line = this.#lines.get(destination);
    if (line === undefined) this.#lines.set(destination, (line = new Line()));
    return line;
  }
}

/** The requests for one destination. The resent ones come first, and each kind keeps its order of arrival. */
class Line {
  readonly #resent = new Deque<RoutedRequest>();
  readonly #others = new Deque<RoutedRequest>();

  get length(): number {
    return this.#resent.length + this.#others.length;
  }

  push(request: RoutedRequest): void {
    (request.order < FIRST_ORDER ? this.#resent : this.#others).push(request);
  }

  first(): RoutedRequest | undefined {
    return firstQueued(this.#resent) ?? firstQueued(this.#others);
  }

  snapshot(): RoutedRequest[] {
    for (const requests of [this.#resent, this.#others]) requests.retain(({ frame }) => frame !== undefined);
    return [...this.#resent, ...this.#others];
  }
}

function firstQueued(requests: Deque<RoutedRequest>): RoutedRequest | undefined {
  while (!requests.isEmpty && requests.peek()!.frame === undefined) requests.shift();
  return requests.peek();
}

function bytesOf({ body, key }: RequestFrame): number {
  return OVERHEAD_BYTES + body.byteLength + (key?.byteLength ?? 0);
}
