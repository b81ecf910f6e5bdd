import type { PeerFrame, RouterFrame } from '@trunkline/call-router';
import type { TrunklineError } from '../errors/error.js';
import type { Deliver, SubscriptionOptions } from './subscriptions.js';

/**
 * The capability of an engine whose server has a router for each call. The router gives each request to any responder
 * with a free slot.
 */
export interface CallRouting {
  /**
   * Creates the link between one bus and the routers, without I/O. `id` is unique to that bus, and has at most 128
   * ASCII characters.
   */
  readonly connect: (id: string, listener: CallLinkListener) => CallLink;
  /**
   * The number of members of a call's group that did not subscribe with `isRouted`, such as responders in another
   * language. They get requests only through the call's channel.
   */
  readonly unroutedMembers: (call: string, group: string) => Promise<number>;
  /**
   * Limits the copies of routed requests and replies that one process writes to channels for later inspection (the
   * option `record`), in average bytes per second. Default: 1 MiB.
   */
  readonly copyBytesPerSecond?: number;
  /**
   * Lets a wrapper around an engine decorate the `deliver` function of a responder. Routed requests do not pass through
   * `Engine.subscribe`, so wrapping that method would miss them.
   */
  readonly intercept?: (options: SubscriptionOptions, deliver: Deliver) => Deliver;
}

/** Carries the frames between one bus and the routers of its calls, in order for each call. */
export interface CallLink {
  /**
   * Connects to the router of a call, whose channel must exist, and reconnects whenever the connection is lost, until
   * the link is closed. The link retries at least twice a second, and reports each result to its listener. Opening the
   * same call again does nothing.
   */
  open(call: string): void;
  /**
   * Sends a frame to its call's router. Call this only between the listener's `up` and `down` for that call. The frames
   * of one event-loop tick share a write. Never throws.
   */
  send(frame: PeerFrame): void;
  /**
   * Hands over the buffer of a body that the bus will not use again. The link frees it once it has copied the frames
   * that were sent earlier. A link whose socket or receiver reads the bodies themselves must omit this method.
   */
  free?(buffer: ArrayBuffer): void;
  /** Flushes the frames that `send` has buffered, waiting only briefly for that, and disconnects. */
  close(): Promise<void>;
}

/**
 * Receives the events of a {@link CallLink}. The listener's methods must not throw. The link never calls them from
 * inside one of its own methods.
 */
export interface CallLinkListener {
  /**
   * The link has reached the call's router, so frames can be sent. After a reconnect, the router may know nothing of
   * earlier frames.
   */
  up(call: string): void;
  /**
   * The link has lost the call's router, or an attempt to reach it has failed. Frames that were already sent may or may
   * not have arrived, and a `reply` or `refused` frame for them may still follow. If the error is not retriable, the
   * call's waiting requests fail with it.
   */
  down(call: string, error: TrunklineError): void;
  /**
   * The server that is responsible for this call does not support routing. Until the next `up`, the bus sends the
   * call's requests through its channel instead.
   */
  unrouted(call: string): void;
  /**
   * A frame has arrived from a router. The link must call this outside the async context of any message that is being
   * handled.
   */
  receive(frame: RouterFrame): void;
}
