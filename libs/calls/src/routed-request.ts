import type { RequestFrame, RouterFrame } from './frames.js';
import type { AttachedResponder } from './responders.js';

/** One connection of a process to a router's host. */
export interface CallPeer {
  /** Identifies the process across connections and routers. Two logins must not be able to share one. */
  readonly id: string;
  /** The login, or `''`. */
  readonly owner: string;
  /** True while it has too much to read. It then gets no requests, and its host calls `drained` afterwards. */
  readonly isBackedUp?: boolean;
  /** Must not call the router. */
  send(frame: RouterFrame): void;
}

/** What a router knows about an unanswered request. */
export class RoutedRequest {
  /** An `orphaned` request may be running, but the router does not know where. */
  state: 'queued' | 'running' | 'orphaned' | 'ended' = 'queued';
  /** Set while it is queued. */
  frame: RequestFrame | undefined;
  /** The responder that runs it. For an orphan, the only one that may claim it, if that is known. */
  holder: AttachedResponder | undefined;
  /** When an orphan is given up. */
  lostAtMs = 0;
  /** Its position among the queued requests of all queues. */
  order = 0;
  readonly owner: string;
  readonly deadlineMs: number;

  constructor(
    readonly id: string,
    /** Undefined once it is cancelled. */
    public caller: CallPeer | undefined,
    readonly timeoutMs: number,
    nowMs: number,
  ) {
    this.owner = caller?.owner ?? '';
    this.deadlineMs = nowMs + timeoutMs;
  }
}
