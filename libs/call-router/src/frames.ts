/** Identifies a request: its call's channel and its correlation id. */
interface OfRequest {
  readonly call: string;
  readonly id: string;
}

/** A caller sends a request. The router responds with one `reply` or `refused`, unless it is cancelled or expires. */
export interface RequestFrame extends OfRequest {
  readonly kind: 'request';
  readonly key: Uint8Array | null;
  /** The time until the caller's timeout, as an integer. */
  readonly remainingMs: number;
  /** If a handler of the same call sends this request, the id of the request that it is handling. Otherwise `''`. */
  readonly parent: string;
  /** Whether the caller is sending the request again. Having waited once, it is queued ahead of new requests. */
  readonly isResent: boolean;
  /** The message. A router does not read it. */
  readonly body: Uint8Array;
}

/**
 * A caller that has reconnected looks up a request that it sent before. If the router does not know the request and no
 * responder claims it, the caller gets `lost`.
 */
export interface FindFrame extends OfRequest {
  readonly kind: 'find';
  readonly remainingMs: number;
}

/** A caller gives up a request. */
export interface CancelFrame extends OfRequest {
  readonly kind: 'cancel';
}

/** A caller requests a {@link PresenceFrame}. */
export interface CheckFrame {
  readonly kind: 'check';
  readonly call: string;
}

/** A paused responder counts as present and keeps its keys. A leaving one only finishes the requests that it holds. */
export type ResponderState = 'active' | 'paused' | 'leaving';

/** A responder attaches, or changes its slots or state. The response is always `attached` or `denied`. */
export interface AttachFrame {
  readonly kind: 'attach';
  readonly call: string;
  /** From 0 to `CALL_LIMITS.slotsMax`. */
  readonly slots: number;
  readonly state: ResponderState;
  /**
   * The ids of the requests that the responder is running. The router reads them only in a connection's first `attach`.
   */
  readonly running: readonly string[];
  /**
   * Whether the responder was attached before it lost its connection or its router. If so, the other responders are
   * probably reconnecting too.
   */
  readonly isResumed: boolean;
}

/** A responder has stopped. The requests that it still holds are lost. */
export interface DetachFrame {
  readonly kind: 'detach';
  readonly call: string;
}

/** A responder finishes a request, and the router passes that on to the caller. */
export interface ReplyFrame extends OfRequest {
  readonly kind: 'reply';
  /** null if the request has no reply, because it was cancelled or has opened a stream. */
  readonly body: Uint8Array | null;
}

/** A responder's response to a `probe`, if it is running the request or is about to send its `reply`. */
export interface ClaimFrame extends OfRequest {
  readonly kind: 'claim';
}

/** A responder gives a request back. The caller gets `lost` if the request has started, and otherwise `returned`. */
export interface DeclineFrame extends OfRequest {
  readonly kind: 'decline';
  readonly hasStarted: boolean;
}

export type CallerFrame = RequestFrame | FindFrame | CancelFrame | CheckFrame;
export type ResponderFrame = AttachFrame | DetachFrame | ReplyFrame | ClaimFrame | DeclineFrame;
/** What a process sends to a router. */
export type PeerFrame = CallerFrame | ResponderFrame;

/**
 * Why a router has dropped a request. The request may have run only if the reason is `lost`.
 *
 * - `absent`: no responder is attached.
 * - `overloaded`: the request could not finish in time, or the queue is full.
 * - `returned`: its responder or its router is stopping; send it again.
 * - `lost`: its responder has disconnected, or no responder claimed it.
 */
export type Refusal = 'absent' | 'overloaded' | 'returned' | 'lost';

/** Notifies a caller that the router has dropped its request, and why. */
export interface RefusedFrame extends OfRequest {
  readonly kind: 'refused';
  readonly reason: Refusal;
}

/** The response to `check`. */
export interface PresenceFrame {
  readonly kind: 'presence';
  readonly call: string;
  /** For how long no responder has been attached, as an integer; -1 if one is. */
  readonly absentMs: number;
}

/**
 * The host rejected a frame, for lack of a right or because it exceeds a limit. A request has not run, unless the
 * frame was its oversized reply. The id is `''` for an `attach`, and for a responder that the host has detached.
 */
export interface DeniedFrame extends OfRequest {
  readonly kind: 'denied';
  readonly code: 'ENGINE_REFUSED' | 'ENGINE_UNAVAILABLE' | 'MESSAGE_TOO_LARGE';
  readonly message: string;
}

/**
 * The router has applied an `attach`. All requests that it delivered under the responder's earlier slots and state
 * precede this frame.
 */
export interface AttachedFrame {
  readonly kind: 'attached';
  readonly call: string;
}

interface ForResponder extends OfRequest {
  /**
   * The caller's login. The responder compares it with the request's, so that no other login can find or cancel that.
   */
  readonly owner: string;
}

/** A responder gets a request, which holds a slot until its `reply` or `decline`. */
export interface DeliverFrame extends ForResponder {
  readonly kind: 'deliver';
  readonly remainingMs: number;
  /** Whether the request runs in the slot of its parent, the request whose handler sent it. */
  readonly isBorrowing: boolean;
  readonly body: Uint8Array;
}

/**
 * The router searches for the responder that is running a request, or has just replied to it. That one sends `claim`,
 * and the others ignore the probe.
 */
export interface ProbeFrame extends ForResponder {
  readonly kind: 'probe';
}

/** The caller has given up a request that this responder holds. */
export interface AbortFrame extends ForResponder {
  readonly kind: 'abort';
}

/** What a router sends to a process. */
export type RouterFrame =
  ReplyFrame | RefusedFrame | PresenceFrame | DeniedFrame | AttachedFrame | DeliverFrame | ProbeFrame | AbortFrame;
