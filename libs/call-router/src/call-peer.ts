import type { RouterFrame } from './frames.js';

/** One connection of a process to a router's host, which is the server that runs the router. */
export interface CallPeer {
  /** Identifies the process across connections and routers. Two logins must not be able to share one. */
  readonly id: string;
  /** The login that the connection has authenticated as, or `''`. */
  readonly owner: string;
  /**
   * True while the peer is slow to read the frames that it was sent. The router then delivers no requests to the peer,
   * and keeps the peer's own requests queued. The host calls `CallRouter.drained` when the peer has caught up.
   */
  readonly isBackedUp?: boolean;
  /** Sends a frame to the peer. An implementation must not call back into the router. */
  send(frame: RouterFrame): void;
}
