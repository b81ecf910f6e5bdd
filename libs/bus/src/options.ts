import type { Clock, Logger, Random } from '@trunkline/kernel';
import type { BatchOptions } from './batches.js';
import type { ClaimCheck } from './claims.js';
import type { DeliveryOrder, Engine, MessageHeaders } from './engine.js';
import type { RemoteError } from './error.js';
import type { DedupeStore } from './interceptors/idempotent.js';
import type { Interceptor, SendInterceptor } from './interceptor.js';
import type { LimitOptions } from './limits.js';
import type { Message, UploadMessage } from './message.js';
import type { BusObserver } from './observer.js';
import type { RateLimit } from './rate.js';
import type { RetryPolicy } from './retry.js';

/** What a bus is made of. The ports are given whole: the bus never looks for a clock or an environment of its own. */
export interface BusOptions {
  /** The service's name: group of its subscribers, name of its inbox, `ce_source`. 1 to 100 of `[a-zA-Z0-9._-]`. */
  readonly service: string;
  readonly engine: Engine;
  readonly clock: Clock;
  readonly random: Random;
  /** Also used by an engine that has no `logger` of its own. Default: no logging. */
  readonly logger?: Logger;
  /** Around every handler, the first one outermost. */
  readonly interceptors?: readonly Interceptor[];
  /** Around every send, the first one outermost. */
  readonly sendInterceptors?: readonly SendInterceptor[];
  readonly observer?: BusObserver;
  /** Retry of topic handlers that do not say; a queue's own policy goes before it. Default: 5 attempts. */
  readonly retry?: Partial<RetryPolicy>;
  readonly limits?: LimitOptions;
  /** Where large payloads go instead of into the log. Who reads them needs the same. Missing: they are refused. */
  readonly claims?: ClaimCheck;
  /**
   * Validates `schema` and `dto` payloads before they are sent, including replies and stream items. An invalid payload fails
   * with `INVALID_PAYLOAD`. Default: false; payloads are validated only when they are received.
   */
  readonly validateOnSend?: boolean;
  /**
   * `start` resolves immediately, and the bus keeps trying to connect. Until it has, health is `down` and each send waits for
   * at most `limits.connectWaitMs`. Applies to Kafka and Redis; engines in the process start as usual. Default: false.
   */
  readonly connectInBackground?: boolean;
}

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

/** Handles one of several messages with the same key, as long as the store remembers it. */
export interface IdempotentOptions {
  /** Default: the header `tl-dedupe-id`, else `ce_source` and `ce_id`. A message without a key is handled. */
  readonly key?: (message: Message, payload: unknown) => string | undefined;
  /** How long a handled key is remembered. */
  readonly ttlMs: number;
  /** Missing: memory of this process, one for each handler. */
  readonly store?: DedupeStore;
}

/** What every handler may say. */
export interface HandlerOptions {
  /** Handlers of this lane that run at once. Default: `limits.concurrency`. */
  readonly concurrency?: number;
  /** Around this handler, inside those of the bus. */
  readonly interceptors?: readonly Interceptor[];
}

interface ConsumingOptions extends HandlerOptions {
  /** Default `key`. */
  readonly order?: DeliveryOrder;
  readonly retry?: Partial<RetryPolicy>;
  /** Messages over it wait; that counts as no attempt. */
  readonly rate?: RateLimit;
  readonly idempotent?: IdempotentOptions;
  /**
   * What the handler sends with `cause: message` is seen if, and only if, the message counts as handled; the order is then
   * that of the partition. Needs brokers with transactions, and readers that wait for them (`read_committed`), as ours do.
   */
  readonly transactional?: boolean;
  /** Where a group begins that never read this channel. Default `earliest`: nothing is lost. */
  readonly from?: 'earliest' | 'latest';
}

export interface SubscribeOptions extends ConsumingOptions {
  /** A group beside the service's own: a second handler of one topic in one service needs it. */
  readonly group?: string;
  /** Every process gets each message, from now on; nothing is remembered of what was read. */
  readonly broadcast?: boolean;
}

export type WorkOptions = ConsumingOptions;
/**
 * A handler of batches. In the order `key` a batch holds one message of a key at most, in `partition` one of a partition:
 * with `none` they are full. `concurrency` counts batches.
 */
export interface Batched {
  readonly batch: BatchOptions;
}
/** What the handler of a schedule may say. */
export type ScheduleOptions = Pick<ConsumingOptions, 'retry' | 'interceptors'>;
export type RespondOptions = HandlerOptions;

/** A handler that was registered. */
export interface HandlerLane {
  /** `subscribe orders.placed`, for log lines and health. */
  readonly name: string;
  /** No new deliveries start; those under way finish. Stays so until `resume`, also when the bus starts later. */
  pause(): void;
  resume(): void;
  /** Stops fetching, waits at most `deadlineMs` for what runs, acknowledges, leaves. */
  close(deadlineMs: number): Promise<void>;
  /** Resolves when it reads: with `start` of the bus, or soon after when it was registered later. Rejects with why not. */
  ready(): Promise<void>;
  health(): LaneHealth;
}

/** What a handler's lane says of itself. */
export interface LaneHealth {
  readonly name: string;
  readonly channel: string;
  /** Missing for broadcast. */
  readonly group?: string;
  /** `waiting`: the bus has not started. */
  readonly state: 'waiting' | 'starting' | 'running' | 'paused' | 'failed' | 'closed';
  /** Why it is not running. */
  readonly reason?: string;
  readonly inFlight: number;
  /** For how long a handler that is not through has kept messages waiting, ms: behind it, or for its place. 0: none does. */
  readonly stalledMs: number;
  /** Partitions it reads now, as `channel/partition`. */
  readonly assigned: readonly string[];
  /** Since the start of this process. */
  readonly handled: number;
  readonly retried: number;
  readonly deadLettered: number;
  /** Dropped unrun: its deadline had passed, or its caller had given up. */
  readonly expired: number;
}

/** Whether the bus does what it is for. */
export interface BusHealth {
  /** `up`: started, and every lane and the inbox run or are paused on purpose. Red never looks green. */
  readonly status: 'up' | 'down';
  readonly state: 'new' | 'starting' | 'running' | 'draining' | 'closed' | 'failed';
  readonly lanes: readonly LaneHealth[];
  /** The inbox of this process; missing when nothing was asked for yet. */
  readonly inbox?: { readonly state: LaneHealth['state']; readonly reason?: string; readonly partition: number };
  /** Why a background start has not finished, or what is wrong with the bus's internal channels (pauses, cancellations). */
  readonly reason?: string;
  readonly pendingRequests: number;
  readonly openStreams: number;
  /** Replies whose caller had given up already. */
  readonly lateReplies: number;
}

export type SubscribeHandler<T> = (payload: T, message: Message) => Promise<void> | void;
export type WorkHandler<T> = (payload: T, message: Message) => Promise<void> | void;
/** One run of a schedule. */
export interface ScheduledRun {
  /** When it was due, ms since 1970; after a stand-still that is some time ago. */
  readonly atMs: number;
}
export type ScheduleHandler = (run: ScheduledRun, message: Message) => Promise<void> | void;
export type RespondHandler<Request, Reply> = (payload: Request, message: Message) => Promise<Reply> | Reply;
export type StreamHandler<Request, Item> = (
  payload: Request,
  message: Message,
) => AsyncIterable<Item> | Iterable<Item> | Promise<AsyncIterable<Item>>;

export type UploadHandler<Request, Part, Reply> = (
  payload: Request,
  message: UploadMessage<Part>,
) => Promise<Reply> | Reply;

/** A message that could not be handled, as it came, and why. What it says of itself is untrusted. */
export interface DeadLetter {
  /** Its place among the dead letters. */
  readonly offset: number;
  readonly key: Uint8Array | null;
  readonly value: Uint8Array | null;
  readonly headers: MessageHeaders;
  /** Set if the message was too large to store in full: the size of its original value. It cannot be redriven. */
  readonly truncatedFromBytes?: number;
  readonly origin: { readonly channel: string; readonly partition: number; readonly offset: number };
  readonly error: {
    readonly code: string;
    readonly name: string;
    readonly text: string;
    /** The stack trace with its causes, up to 4,000 characters. Absent if the dead letter was stored without one. */
    readonly stack?: string;
  };
  /** How often its handler ran; 0 when it could not be decoded. */
  readonly attempts: number;
  readonly firstFailedMs: number;
  readonly lastFailedMs: number;
  readonly diedAtMs: number;
  /** How often it had been sent back before it died again. */
  readonly redrives: number;
  /** Whether it was sent back since. */
  readonly isRedriven: boolean;
}

export interface RedriveOptions {
  /** Which letters. Missing: all. */
  readonly where?: (letter: DeadLetter) => boolean;
  /** Letters at most. */
  readonly limit?: number;
  /** Counts, and sends nothing. */
  readonly dryRun?: boolean;
  /** Letters a second at most. Missing: as fast as the engine takes them. */
  readonly perSecond?: number;
  /** A letter that was sent back so often is left where it is. Default 3. */
  readonly redrivesMax?: number;
  /** Stops after what is on its way. */
  readonly signal?: AbortSignal;
}

/** What a redrive did. */
export interface RedriveReport {
  /** Letters that were meant: `redriven`, `quarantined` and, in a dry run, those that would have gone. */
  readonly matched: number;
  readonly redriven: number;
  /** Sent back too often before, or truncated, and left where they are. */
  readonly quarantined: number;
  readonly isDryRun: boolean;
}

/** What to read of a channel's history. */
export interface HistoryOptions {
  /** Missing: the oldest that is kept. */
  readonly since?: Date | { readonly offset: number };
  /** Missing: what is there when it begins. */
  readonly until?: Date | { readonly offset: number };
  /** Missing: all. */
  readonly partition?: number;
}

/** A message of the past. */
export interface PastMessage<T> {
  readonly payload: T;
  readonly message: Message;
}
