import type { DecodedMessage } from '@trunkline/call-router';
import type { Delivery, OutgoingMessage } from '../../core/engine.js';
import type { CallRecord } from '../../core/options/call-record.js';

/** A request or reply that came from a router. It has no position in a log. */
export class RoutedMessage implements Delivery {
  readonly partition = -1;
  readonly key: Uint8Array | null;
  readonly value: Uint8Array;
  readonly headers: Map<string, Uint8Array>;
  readonly attempt: number;

  constructor(
    readonly channel: string,
    message: DecodedMessage,
    /** Numbers the requests of one responder, so that its logs can tell them apart. */
    readonly offset: number,
    readonly timestampMs: number,
  ) {
    this.key = message.key;
    this.value = message.value;
    this.headers = message.headers;
    this.attempt = message.attempt;
  }
}

/** The route of a request back to its caller. */
export interface ReplyRoute {
  readonly id: string;
  readonly owner: string;
  /** For a nested request that borrows the slot of the request whose handler sent it: the id of that parent request. */
  readonly lender: string | undefined;
  /** When the request arrived. This and `deadlineMs` are on this process's monotonic clock. */
  readonly arrivedMs: number;
  readonly deadlineMs: number;
  /** Sends the request's `reply` before its run has ended. The run keeps its slot. */
  readonly replyEarly: (request: RoutedRequest) => void;
}

/** A request that a router gave to this process. */
export class RoutedRequest extends RoutedMessage {
  /** The reply to this request. The responder sets it, and it is sent when the delivery's promise resolves. */
  reply: OutgoingMessage | undefined;
  /**
   * How much of `reply` is recorded for history and the console. This starts as the caller's setting, which is false if
   * its budget for copies was used up. The responder's own setting can reduce it.
   */
  record: CallRecord = false;
  /**
   * Whether the router also counts the slot that this request occupies (`counted`), or considers it free (`uncounted`).
   * Undefined if the request has no slot of its own.
   */
  slot: 'counted' | 'uncounted' | undefined;
  isAnswered = false;
  isCancelled = false;
  /** Called when the caller cancels. */
  onCancel: (() => void) | undefined;

  constructor(
    call: string,
    message: DecodedMessage,
    offset: number,
    timestampMs: number,
    readonly route: ReplyRoute,
  ) {
    super(call, message, offset, timestampMs);
  }
}
