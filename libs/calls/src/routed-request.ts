import type { CallPeer } from './call-peer.js';
import type { RequestFrame } from './frames.js';
import type { AttachedResponder } from './responders.js';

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
