import type { PayloadView } from '../payloads/api-types.js';

/** An entry of `GET /messages/contracts`. */
export interface SendableContract {
  readonly name: string;
  readonly kind: 'topic' | 'queue' | 'call' | 'stream' | 'upload';
  readonly contentType: string;
  /** How a payload is written in the form. Protobuf is written as JSON. */
  readonly input: 'json' | 'text' | 'base64';
  readonly example: string;
  /** Why the console cannot send to it. */
  readonly unsupported?: string;
  readonly isTracked: boolean;
  /** 1 without priorities. */
  readonly priorityLevels: number;
  readonly hasTombstones: boolean;
  /** The announced kinds of a topic, if any. Each has the kind's name. */
  readonly eventKinds?: readonly SendableContract[];
}

/** The body of `POST /messages/send`. */
export interface SendRequest {
  readonly contract: string;
  /** In the contract's `input` form. null is a tombstone. */
  readonly payload: string | null;
  readonly key?: string;
  readonly headers?: Readonly<Record<string, string>>;
  /** For a queue. */
  readonly delayMs?: number;
  readonly priority?: 'high' | 'normal' | number;
  /** An announced kind of a topic, or any kind of a queue, whose payload is sent as JSON without validation. */
  readonly kind?: string;
  readonly tenant?: string;
  readonly set?: string;
}

export interface SendResponse {
  readonly id: string;
  readonly channel: string;
  readonly sentAtMs: number;
  readonly durationMs: number;
  /** For a tracked queue. */
  readonly jobId?: string;
  /** For a call: its reply, the replies to a broadcast, or the first items of a stream. */
  readonly replies?: readonly PayloadView[];
  /** The errors that responders returned, or the reason why there is no reply. */
  readonly failures?: readonly { readonly code: string; readonly message: string }[];
  /** What was not checked or is not shown. */
  readonly notes: readonly string[];
}
