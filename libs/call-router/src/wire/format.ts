import type { PeerFrame, RouterFrame } from '../frames.js';

/** A process starts or stops using a broker as the router of a call. The response to `open` is `opened` or `closed`. */
export interface RouteFrame {
  readonly kind: 'open' | 'close';
  readonly call: string;
}

/** Replaces a `reply` that is larger than the broker accepts on a connection. */
export interface OversizedFrame {
  readonly kind: 'oversized';
  readonly call: string;
  readonly id: string;
}

export interface OpenedFrame {
  readonly kind: 'opened';
  readonly call: string;
}

/** The broker does not route the call for this connection, or no longer does. */
export interface ClosedFrame {
  readonly kind: 'closed';
  readonly call: string;
  /** A Kafka error code. */
  readonly errorCode: number;
  /** The leader of the call's partition 0, or -1. */
  readonly leaderId: number;
  readonly leaderEpoch: number;
}

/** The client is over a quota, so the broker reads nothing from the connection for this long. `call` is `''`. */
export interface ThrottleFrame {
  readonly kind: 'throttle';
  readonly call: string;
  readonly throttleMs: number;
}

export type FrameToBroker = PeerFrame | RouteFrame | OversizedFrame;
export type FrameToClient = RouterFrame | OpenedFrame | ClosedFrame | ThrottleFrame;

/** The first byte of each frame. */
export const KINDS = {
  request: 1,
  find: 2,
  cancel: 3,
  check: 4,
  attach: 5,
  detach: 6,
  reply: 7,
  claim: 8,
  decline: 9,
  open: 10,
  close: 11,
  oversized: 12,
  refused: 13,
  presence: 14,
  denied: 15,
  attached: 16,
  deliver: 17,
  probe: 18,
  abort: 19,
  opened: 20,
  closed: 21,
  throttle: 22,
} as const satisfies Record<(FrameToBroker | FrameToClient)['kind'], number>;

/** A frame encodes a value of the following lists as its index. */
export const RESPONDER_STATES = ['active', 'paused', 'leaving'] as const;
export const REFUSALS = ['absent', 'overloaded', 'returned', 'lost'] as const;
export const DENIALS = ['ENGINE_REFUSED', 'ENGINE_UNAVAILABLE', 'MESSAGE_TOO_LARGE'] as const;

export const BATCH_LIMITS = {
  /** Limits the work for one batch. A broker serves its other connections only between batches. */
  framesMax: 1_024,
  /** The size limit of a batch. A larger frame is sent in a batch of its own. */
  bytesMax: 64 * 1024,
  /** The most that a `request` or `reply` needs besides its key and body, including the header of its batch. */
  overheadBytesMax: 1_100,
  /** The most ids in an `attach`: one for each slot, and as many for requests that run in their parents' slots. */
  runningMax: 20_000,
  /** The longest name of a topic. */
  callLengthMax: 249,
  integerMax: 2 ** 31 - 1,
} as const;

/** A batch starts with the int32 -1, where a Kafka request has its API key and a response its correlation id. */
export const BATCH_MARKER_BYTES = 4;

/** Whether a frame of the Kafka protocol, without its size prefix, is a batch of call frames. */
export function isCallBatch(frame: Uint8Array): boolean {
  return frame.length >= BATCH_MARKER_BYTES && (frame[0]! & frame[1]! & frame[2]! & frame[3]!) === 0xff;
}
