import type { RemoteError } from '../errors/error.js';
import type { Message } from '../messages/message.js';
import type { JobRetry } from './retry.js';

/** Options that every send accepts. */
export interface SendOptions {
  /** Events and jobs with the same key keep their order. For a request, it only selects the responder. */
  readonly key?: string | Uint8Array;
  /** Names consist of `[A-Za-z0-9_.-]`, and must not start with `tl-` or `ce_`. An `undefined` value is omitted. */
  readonly headers?: Readonly<Record<string, string | Uint8Array | undefined>>;
  /**
   * The message that caused this one. Its `traceparent`, `tracestate` and `baggage` are propagated, and it replaces the
   * message that is being handled as the source of the root and cause ids.
   */
  readonly cause?: Message;
  /**
   * Starts a new flow: the message gets no root and cause ids, even if a handler sends it. The handler of an erased or
   * removed job needs this to enqueue for its tenant. Default: false.
   */
  readonly newFlow?: boolean;
}

export interface PublishOptions extends SendOptions {
  /**
   * On a bus with the `outbox` option, `false` sends now: outside the database transaction, and without waiting for the
   * committed messages of its key. Default: true.
   */
  readonly outbox?: boolean;
}

export interface EnqueueOptions extends PublishOptions {
  /** Identifies repeated sends of one job: 1 to 256 characters. It requires `dedupeMs`. */
  readonly dedupeId?: string;
  /**
   * Drops jobs with the same `dedupeId` for this long after the first one, even if that one is finished, delayed or
   * dead-lettered. Up to a year. It applies per key and priority; jobs without a key count as one key. Rejects with
   * `UNSUPPORTED` if the engine lacks `dedupes`. A tracked queue needs the job store, and reports `created: false`.
   * With 0, every engine stores all jobs, and the worker's `idempotent` or inbox runs one per id.
   */
  readonly dedupeMs?: number;
  /** A job that has not started by this time is dropped, and counted as expired. */
  readonly expiresAt?: Date;
  /**
   * Delays the job, by up to 366 days. A negative delay means now. On a log-based queue it becomes available at most
   * 100 ms plus 1 % late.
   */
  readonly delayMs?: number;
  /** Delays the job until this time. Cannot be combined with `delayMs`. */
  readonly at?: Date;
  /**
   * From 1, which starts first, to the queue's number of `priorities`. `high` is 1, and `normal` is the lowest level.
   * Every eighth start goes to the lower levels in rotation. Default: `normal`.
   */
  readonly priority?: 'high' | 'normal' | number;
  /** Overrides the attempts or the backoff of the queue, the kind and the worker, for this job. */
  readonly retry?: JobRetry;
  /**
   * Tenants take turns, whatever their backlog, and each has keys of its own. 1 to 256 bytes as UTF-8. It needs the job
   * store.
   */
  readonly tenant?: string | undefined;
}

export interface TrackedEnqueueOptions extends EnqueueOptions {
  /** Unique among the queue's unfinished jobs: 1 to 256 characters. Default: a generated id. */
  readonly id?: string;
  /**
   * What happens if an unfinished job has this id. `skip` keeps that job. `replace` discards it; with `delayMs`, that is
   * a debounce. A running job has its signal aborted, and in the job store its replacement waits until it has returned.
   * If neither job has a key, that wait also ends once the run has passed its `timeoutMs`.
   * `after` acts like `skip`, unless that job has started: then the new one runs after it, and replaces any other that
   * waits to. `after` needs the job store. Default: `skip`.
   */
  readonly ifExists?: 'skip' | 'replace' | 'after';
  /** Makes the job a member of this set; see `bus.jobSet`. 1 to 256 bytes as UTF-8. It needs the job store. */
  readonly set?: string;
}

export interface RequestOptions extends SendOptions {
  /** The longest wait for a response, up to one day. Default: the contract's. */
  readonly timeoutMs?: number;
  /** Cancels the request: the promise rejects with `ABORTED`, and the responder's signal is aborted. */
  readonly signal?: AbortSignal;
}

export interface GatherOptions extends RequestOptions {
  /** Resolves as soon as this many responders have replied. Default: collects until the timeout. */
  readonly replies?: number;
}

/** The result of `gather`, in order of arrival. */
export interface Gathered<Reply> {
  readonly replies: readonly Reply[];
  /** The errors that responders returned, and `TIMED_OUT` for each reply that was still being decoded at the timeout. */
  readonly failures: readonly RemoteError[];
}

export interface StreamOptions extends RequestOptions {
  /** How many items may be in flight or unread: 1 to 1,024. Default: `limits.streamCreditItems`. */
  readonly creditItems?: number;
}
