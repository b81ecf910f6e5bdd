import type { RemoteError } from './error.js';
import type { Message } from './message.js';

/** What every send may say. */
export interface SendOptions {
  /** Messages with one key keep their order. */
  readonly key?: string | Uint8Array;
  /** Names of `[A-Za-z0-9_.-]`; none that begins with `tl-` or `ce_`. */
  readonly headers?: Readonly<Record<string, string | Uint8Array>>;
  /** The message that caused this one: its `traceparent`, `tracestate` and `baggage` are passed on. */
  readonly cause?: Message;
}

export type PublishOptions = SendOptions;

export interface EnqueueOptions extends SendOptions {
  /**
   * Travels in the header `tl-dedupe-id`. A worker with the option `idempotent` handles one of several jobs with the same
   * id within its window; the engine holds one of them with `dedupeMs`.
   */
  readonly dedupeId?: string;
  /**
   * The first of several jobs with one `dedupeId` is taken, and those that follow within so many ms are left out, also when
   * the first is done, delayed or dead. Up to a year. For jobs of one key and one priority; without a key, for all that have
   * none. Rejects with `UNSUPPORTED` where the engine lacks `dedupes`.
   */
  readonly dedupeMs?: number;
  /** A job that is still waiting then is dropped unrun, and counted. */
  readonly expiresAt?: Date;
  /** Not before so many milliseconds from now; up to a year. Late by at most 100 ms and 1 % of it. */
  readonly delayMs?: number;
  /** Not before that time. One of `delayMs` and `at`. */
  readonly at?: Date;
  /** `high`: started before others, for queues with `priorities`. Every eighth start is another's. */
  readonly priority?: 'high' | 'normal';
}

export interface RequestOptions extends SendOptions {
  /** Missing: the contract's. */
  readonly timeoutMs?: number;
  /** Gives up: the promise rejects with `ABORTED`, and the responder's signal is aborted. */
  readonly signal?: AbortSignal;
}

export interface GatherOptions extends RequestOptions {
  /** So many are enough. Missing: whatever comes within the time. */
  readonly replies?: number;
}

/** What a gathering brought, in the order in which it came. */
export interface Gathered<Reply> {
  readonly replies: readonly Reply[];
  /** Who answered with an error. */
  readonly failures: readonly RemoteError[];
}

export interface StreamOptions extends RequestOptions {
  /** Items that may be on their way or wait unread, 1 to 1024. Default: `limits.streamCreditItems`. */
  readonly creditItems?: number;
}
