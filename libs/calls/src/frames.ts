/** Identifies a request: its call's channel and its correlation id. */
interface OfRequest {
  readonly call: string;
  readonly id: string;
}

/** A caller sends a request. It is answered by one `reply` or one `refused`, unless it is cancelled or expires. */
export interface RequestFrame extends OfRequest {
  readonly kind: 'request';
  readonly key: Uint8Array | null;
  /** An integer. */
  readonly remainingMs: number;
  /** The id of the running request to the same call whose handler sends this one, or `''`. */
  readonly parent: string;
  /** It has waited before, so it is queued ahead of the requests that have not. */
  readonly isResent: boolean;
  /** The message. A router does not read it. */
  readonly body: Uint8Array;
}

/** A caller that has reconnected looks for a request that it sent before. Without a claim, it is refused as `lost`. */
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

/** A paused responder counts as present and keeps its keys. A leaving one only finishes what it holds. */
export type ResponderState = 'active' | 'paused' | 'leaving';

/** A responder attaches, or changes its slots or state. Each one is answered by `attached` or `denied`. */
export interface AttachFrame {
  readonly kind: 'attach';
  readonly call: string;
  /** From 0 to `CALL_LIMITS.slotsMax`. */
  readonly slots: number;
  readonly state: ResponderState;
  /** The requests that it holds. Only the first `attach` on a connection is read for them. */
  readonly running: readonly string[];
  /** It was attached before it lost its connection or its router, so the other responders are probably on their way. */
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
  /** null if it has no reply: it was cancelled, or has opened a stream. */
  readonly body: Uint8Array | null;
}

/** A responder answers a `probe`: it runs the request, or its `reply` follows. */
export interface ClaimFrame extends OfRequest {
  readonly kind: 'claim';
}

/** A responder gives a request back. The caller gets `lost` if it has started, and otherwise `returned`. */
export interface DeclineFrame extends OfRequest {
  readonly kind: 'decline';
  readonly hasStarted: boolean;
}

export type CallerFrame = RequestFrame | FindFrame | CancelFrame | CheckFrame;
export type ResponderFrame = AttachFrame | DetachFrame | ReplyFrame | ClaimFrame | DeclineFrame;
/** What a process sends to a router. */
export type PeerFrame = CallerFrame | ResponderFrame;

/**
 * Only after `lost` may the request have run.
 *
 * - `absent`: no responder is attached.
 * - `overloaded`: it could not finish in time, or the queue is full.
 * - `returned`: its responder or its router is stopping; send it again.
 * - `lost`: its responder has disconnected, or no responder claimed it.
 */
export type Refusal = 'absent' | 'overloaded' | 'returned' | 'lost';

/** The router has forgotten a request. */
export interface RefusedFrame extends OfRequest {
  readonly kind: 'refused';
  readonly reason: Refusal;
}

/** The answer to `check`. */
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

/** The router has applied an `attach`. Requests that it sent under the earlier state precede this frame. */
export interface AttachedFrame {
  readonly kind: 'attached';
  readonly call: string;
}

interface ForResponder extends OfRequest {
  /** The `owner` of the caller. A responder matches it, so that only the same login can find or cancel a request. */
  readonly owner: string;
}

/** A responder gets a request, which holds a slot until its `reply` or `decline`. */
export interface DeliverFrame extends ForResponder {
  readonly kind: 'deliver';
  readonly remainingMs: number;
  /** It runs in the slot of its parent. */
  readonly isBorrowing: boolean;
  readonly body: Uint8Array;
}

/** The router looks for the responder that runs a request or has just answered it. The others ignore it. */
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
