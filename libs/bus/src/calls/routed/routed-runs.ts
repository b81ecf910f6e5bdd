import { InFlightMap } from '@trunkline/kernel';
import { IdleWaiter } from '../../core/waiting.js';
import type { RoutedRequest } from './routed-delivery.js';

/** The routed requests that one handler is running. */
export class RoutedRuns {
  readonly #byId = new InFlightMap<string, RoutedRequest>();
  /**
   * The nested requests that run in their parent request's slot, by the parent's id. A parent lends its slot to one
   * request at a time.
   */
  readonly #borrowers = new Map<string, RoutedRequest>();
  readonly #idle = new IdleWaiter(() => this.#byId.size === 0 && this.#inherited === undefined);
  #inherited: RoutedRuns | undefined;

  get size(): number {
    return this.#byId.size;
  }

  /**
   * Takes over from a closing handler of the same call. Until `ended` resolves, `get`, `unansweredIds` and `idle` also
   * cover that handler's runs.
   */
  inherit(runs: RoutedRuns, ended: Promise<void>): void {
    this.#inherited = runs;
    void ended.then(() => {
      this.#inherited = undefined;
      this.#idle.changed();
    });
  }

  add(request: RoutedRequest): void {
    const { id, lender } = request.route;
    this.#byId.set(id, request);
    if (lender !== undefined) this.#borrowers.set(lender, request);
  }

  delete({ route: { id, lender } }: RoutedRequest): void {
    this.#byId.delete(id);
    if (lender !== undefined) this.#borrowers.delete(lender);
    this.#idle.changed();
  }

  get(id: string): RoutedRequest | undefined {
    return this.#byId.get(id) ?? this.#inherited?.get(id);
  }

  borrowerOf({ route }: RoutedRequest): RoutedRequest | undefined {
    return this.#borrowers.size === 0 ? undefined : this.#borrowers.get(route.id);
  }

  unansweredIds(): string[] {
    const own = this.#byId.values().flatMap(({ isAnswered, route }) => (isAnswered ? [] : route.id));
    return [...(this.#inherited?.unansweredIds() ?? []), ...own];
  }

  /** The age of the oldest run whose caller has given up, or 0. */
  longestAbandonedMs(nowMs: number): number {
    const oldest = this.#byId.values().find(({ route, isCancelled }) => isCancelled || route.deadlineMs <= nowMs);
    return oldest === undefined ? 0 : nowMs - oldest.route.arrivedMs;
  }

  idle(): Promise<void> {
    return this.#idle.wait();
  }
}
