import type { Delivery, OutgoingMessage } from '../../core/engine.js';
import { TrunklineError } from '../../core/errors/error.js';
import type { CallRecord } from '../../core/options/call-record.js';
import type { PendingCopy } from './call-recorder.js';

/** The request to the same call whose handler sends a request. */
export interface ParentRequest {
  readonly id: string;
  /** Once it has ended, it has no slot to lend. */
  isRunning(): boolean;
}

/** A request, as the caller's side of a call, stream or upload hands it over. One of its callbacks ends the routing. */
export interface OutgoingRequest {
  readonly id: string;
  readonly message: OutgoingMessage;
  /** On the monotonic clock. */
  readonly deadlineMs: number;
  /** Whether it may go to a second process. */
  readonly mayRedeliver: boolean;
  /** Whether it may go to the responders that read only the channel, when the router's are overloaded. */
  readonly mayOverflow: boolean;
  readonly record: CallRecord;
  readonly parent: ParentRequest | undefined;
  readonly onReply: (frame: Delivery) => void;
  readonly onFailure: (error: TrunklineError) => void;
  /** Its responders read only the call's channel, so it must be published there. */
  readonly onUnrouted: () => void;
}

/** The route of one request. */
export interface RequestRoute {
  /** Stops routing, and aborts the run if there is one. */
  cancel(): void;
  /** Stops routing, because the response has arrived in another way. */
  end(): void;
  /** The error to report for a failure. A request that may have run never fails with a code that denies that. */
  explain(error: TrunklineError): TrunklineError;
}

export interface ExchangeOwner {
  readonly outage: TrunklineError | undefined;
  end(exchange: RoutedExchange, isCancelled: boolean): void;
}

/** The state of one request at its caller. */
export class RoutedExchange implements RequestRoute {
  /**
   * - `held`: no router has it, and it is sent once one can be reached.
   * - `absent`: no router has it, and it waits for a responder.
   * - `sent`: the router has it, or is looking for it.
   * - `unknown`: the connection was lost after it was sent.
   */
  state: 'held' | 'absent' | 'sent' | 'unknown' | 'ended' = 'held';
  /** How many of its responders were lost. */
  losses = 0;
  wasSent = false;
  copy: PendingCopy | undefined;

  constructor(
    readonly request: OutgoingRequest,
    public body: Uint8Array,
    /** Whether it has reserved the budget for its copy. */
    readonly isRecorded: boolean,
    private readonly owner: ExchangeOwner,
  ) {}

  cancel(): void {
    this.owner.end(this, true);
  }

  end(): void {
    this.owner.end(this, false);
  }

  explain(error: TrunklineError): TrunklineError {
    const { channel } = this.request.message;
    const { outage } = this.owner;
    if (error.code === 'TIMED_OUT' && outage !== undefined) {
      return new TrunklineError('TIMED_OUT', `${error.detail} Its router is unreachable: ${outage.detail}`);
    }
    if (this.losses === 0 || (error.code !== 'NO_RESPONDER' && error.code !== 'OVERLOADED')) return error;
    return responderLost(channel, 'no other responder could take it', error);
  }
}

export function responderLost(call: string, why: string, cause?: TrunklineError): TrunklineError {
  const detail = `${call}: the responder or the router was lost during the request, and ${why}; the request may have run`;
  return new TrunklineError('RESPONDER_LOST', detail, { cause });
}
