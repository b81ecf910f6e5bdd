import type { CallPeer } from './call-peer.js';
import type { RequestFrame } from './frames.js';
import type { AttachedResponder } from './responders.js';

/** A router's state of a request that has no reply yet. */
export class RoutedRequest {
  /** An `orphaned` request may be running, but the router does not know where. */
  state: 'queued' | 'running' | 'orphaned' | 'ended' = 'queued';
  /** The frame to deliver. Set only while the request is queued. */
  frame: RequestFrame | undefined;
  /**
   * The responder that runs the request. For an orphaned request, this is the only responder that may claim it; if
   * undefined, any may.
   */
  holder: AttachedResponder | undefined;
  /** When an orphaned request is rejected as `lost`, unless a responder has claimed it. */
  lostAtMs = 0;
  /** Orders the queued requests across the lines of `RequestQueue`. The lowest starts first. */
  order = 0;
  readonly owner: string;
  readonly deadlineMs: number;

  constructor(
    readonly id: string,
    /** The connection that gets the reply. Undefined once the request is cancelled. */
    public caller: CallPeer | undefined,
    readonly timeoutMs: number,
    nowMs: number,
  ) {
    this.owner = caller?.owner ?? '';
    this.deadlineMs = nowMs + timeoutMs;
  }
}
