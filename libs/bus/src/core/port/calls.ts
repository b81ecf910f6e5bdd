import type { PeerFrame, RouterFrame } from '@trunkline/calls';
import type { TrunklineError } from '../errors/error.js';
import type { Deliver, SubscriptionOptions } from './subscriptions.js';

/** The engine has a router for each call, which gives a request to any responder with a free slot. */
export interface CallRouting {
  /** Creates the link of one bus, without I/O. `id` is unique to that bus, and has at most 128 ASCII characters. */
  readonly connect: (id: string, listener: CallLinkListener) => CallLink;
  /**
   * The number of members of a call's group that did not subscribe with `isRouted`: responders of an earlier release or
   * in another language. They get requests only through the call's channel.
   */
  readonly unroutedMembers: (call: string, group: string) => Promise<number>;
  /** The average rate at which one process may record requests and replies. Default: 1 MiB. */
  readonly copyBytesPerSecond?: number;
  /** For a wrapper of an engine: wraps the function that runs a responder's routed requests, which bypass `subscribe`. */
  readonly intercept?: (options: SubscriptionOptions, deliver: Deliver) => Deliver;
}

/** Carries the frames between one bus and the routers of its calls, in order for each call. */
export interface CallLink {
  /**
   * Finds the router of a call whose channel exists, and finds it again after each loss until the link is closed. It
   * retries at least twice a second. The listener receives the results. A further `open` of the call does nothing.
   */
  open(call: string): void;
  /** Only while the frame's call is up. The frames of one event-loop tick share a write. It never throws. */
  send(frame: PeerFrame): void;
  /** Writes the frames that were sent, waiting only briefly for that, and disconnects. */
  close(): Promise<void>;
}

/** Its methods do not throw, and are never called from inside a method of the link. */
export interface CallLinkListener {
  /** Frames can be sent. The router may know nothing of the earlier ones. */
  up(call: string): void;
  /**
   * The router was lost, or an attempt to reach it failed. The frames that were sent may or may not have arrived. A
   * `reply` or `refused` may still follow. If the error is not retriable, the call's waiting requests fail with it.
   */
  down(call: string, error: TrunklineError): void;
  /** The server that would route this call has no routers, so its channel carries the requests until the next `up`. */
  unrouted(call: string): void;
  /** Called in an async context that holds no delivery. */
  receive(frame: RouterFrame): void;
}
