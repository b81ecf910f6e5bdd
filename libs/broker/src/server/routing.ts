import type { MemoryBudget } from './memory-budget.js';
import type { RequestContext } from './request-context.js';

/**
 * What the connection must do: write a response, do nothing, or close. With `muteMs`, the client is over a quota, and
 * its next request must wait that long.
 */
export type Outcome =
  | {
      readonly kind: 'response';
      readonly chunks: readonly Uint8Array[];
      readonly bytes: number;
      readonly muteMs?: number;
    }
  | { readonly kind: 'none'; readonly muteMs?: number }
  | { readonly kind: 'close'; readonly why: string };

/** What all requests of a connection have in common. */
export type ConnectionInfo = Pick<
  RequestContext,
  'clientHost' | 'listenerName' | 'connectionId' | 'closed' | 'principal' | 'login' | 'push' | 'relay' | 'calls'
>;

/** A decoded request that can run any number of times, one run at a time. */
export interface SubscribedRequest {
  /** The estimated heap that it holds between runs. */
  readonly heapBytes: number;
  /** Whether the latest run asked for another. */
  readonly repeats: boolean;
  /** Like {@link Routing.route}. */
  run(done: (outcome: Outcome) => void): void;
}

/** The router as connections see it. */
export interface Routing {
  /** The estimated heap of all requests in flight. */
  readonly heap: MemoryBudget;
  /** Whether the heap budget is spent even for requests of ordinary size. */
  readonly isFull: boolean;
  /** Whether the request in this frame may start while earlier overlapping ones are pending. */
  overlaps(frame: Uint8Array): boolean;
  /** Whether the request in this frame is served during startup, because other nodes need it. */
  isEarly(frame: Uint8Array): boolean;
  /** How long the latest request of an API occupied the event loop, as an estimate for the next one. */
  latestMs(apiKey: number): number;
  noteDuration(apiKey: number, ms: number): void;
  /**
   * Starts a request, and calls `done` exactly once: in this call if the handler responds immediately. Never throws.
   *
   * @returns The heap that the request holds until it is done. Undefined if it is too large to start while `heap` is
   *   spent: `done` is not called, and the caller routes the frame again later.
   */
  route(frame: Uint8Array, connection: ConnectionInfo, done: (outcome: Outcome) => void): number | undefined;
  /**
   * Decodes the request of a subscription. Never throws.
   *
   * @returns The reason to close the connection if the request is invalid. Undefined if `heap` has no space for it.
   */
  subscribe(frame: Uint8Array, connection: ConnectionInfo): SubscribedRequest | { readonly why: string } | undefined;
}

/** The API key of a request frame; -1 if the frame is too short to have one. */
export function apiKeyOf(frame: Uint8Array): number {
  return frame.byteLength < 2 ? -1 : (frame[0]! << 8) | frame[1]!;
}
