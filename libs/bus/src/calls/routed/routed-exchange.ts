import type { Delivery, OutgoingMessage } from '../../core/engine.js';
import { TrunklineError } from '../../core/errors/error.js';
import type { CallRecord } from '../../core/options/call-record.js';
import type { PendingCopy } from './call-recorder.js';

/**
 * A request whose handler sends a nested request to the same call. The nested request can run in this parent's slot, so
 * that it does not wait for a slot that the parent holds.
 */
export interface ParentRequest {
  readonly id: string;
  /** Whether the parent's handler is still running. Afterwards, the parent has no slot to lend. */
  isRunning(): boolean;
}

/**
 * A request that the caller of a call, stream or upload passes to the routing layer. Routing ends with `onReply`,
 * `onFailure` or `onUnrouted`, unless the caller stops it first.
 */
export interface OutgoingRequest {
  readonly id: string;
  readonly message: OutgoingMessage;
  /** When the caller stops waiting, on the monotonic clock. */
  readonly deadlineMs: number;
  /** Whether the request goes to another responder if the first one dies. */
  readonly mayRedeliver: boolean;
  /**
   * Whether the request may be published to the call's channel if the router's responders are overloaded, for
   * responders that read only that channel.
   */
  readonly mayOverflow: boolean;
  readonly record: CallRecord;
  readonly parent: ParentRequest | undefined;
  readonly onReply: (frame: Delivery) => void;
  readonly onFailure: (error: TrunklineError) => void;
  /**
   * Called if the request cannot be served through the router, as when the responders read only the call's channel. The
   * caller must then publish it to that channel.
   */
  readonly onUnrouted: () => void;
}

/** The caller's handle on a request that is being routed. */
export interface RequestRoute {
  /** Stops routing the request, and aborts its handler's run if that has started. */
  cancel(): void;
  /** Stops routing, because the response has arrived in another way. */
  end(): void;
  /**
   * Converts a failure into the error that the application gets. If a lost responder may have run the request,
   * `NO_RESPONDER` and `OVERLOADED` become `RESPONDER_LOST`, because those codes promise that it has not run.
   */
  explain(error: TrunklineError): TrunklineError;
}

export interface ExchangeOwner {
  readonly outage: TrunklineError | undefined;
  end(exchange: RoutedExchange, isCancelled: boolean): void;
}

/** The state of one request at its caller. */
export class RoutedExchange implements RequestRoute {
  /**
   * Where the request is.
   *
   * - `held`: no router has the request, and it is sent once one can be reached.
   * - `absent`: no router has the request, and it waits for a responder to appear.
   * - `sent`: the router has the request, or is looking for it after a reconnect.
   * - `unknown`: the connection was lost after the request was sent.
   */
  state: 'held' | 'absent' | 'sent' | 'unknown' | 'ended' = 'held';
  /** How often the request was lost with its responder or router, and so may have run without a reply. */
  losses = 0;
  wasSent = false;
  copy: PendingCopy | undefined;

  constructor(
    readonly request: OutgoingRequest,
    public body: Uint8Array,
    /** Whether recording budget was reserved for a copy of this request. */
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
