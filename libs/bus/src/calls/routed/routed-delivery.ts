import type { DecodedMessage } from '@trunkline/calls';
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
  /** The id of its parent, if it runs in that slot. */
  readonly lender: string | undefined;
  /** Both times are on this process's monotonic clock. */
  readonly arrivedMs: number;
  readonly deadlineMs: number;
  /** Sends `reply` before the run has ended. The run keeps its slot. */
  readonly replyEarly: (request: RoutedRequest) => void;
}

/** A request that a router gave to this process. */
export class RoutedRequest extends RoutedMessage {
  /** Set by the responder, and sent when the delivery resolves. */
  reply: OutgoingMessage | undefined;
  /** What is stored of `reply`. */
  record: CallRecord = 'payloads';
  /** Its caller had no budget to record it, so its reply is not recorded either. */
  isOmitted = false;
  /** Whether the router counts its slot. Undefined if it holds none. */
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
