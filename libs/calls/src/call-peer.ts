import type { RouterFrame } from './frames.js';

/** One connection of a process to a router's host. */
export interface CallPeer {
  /** Identifies the process across connections and routers. Two logins must not be able to share one. */
  readonly id: string;
  /** The login, or `''`. */
  readonly owner: string;
  /** True while it has too much to read. It then gets no requests, and its own wait. Its host calls `drained` afterwards. */
  readonly isBackedUp?: boolean;
  /** Must not call the router. */
  send(frame: RouterFrame): void;
}
