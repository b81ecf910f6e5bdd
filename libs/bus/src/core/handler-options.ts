import type { DedupeStore } from './dedupe-store.js';
import type { DeliveryOrder } from './engine.js';
import type { HandlerHealth } from './health.js';
import type { Interceptor } from './interceptor.js';
import type { Message, UploadMessage } from './message.js';
import type { RetryPolicy } from './retry.js';

/** Handles one of several messages with the same key, as long as the store remembers it. */
export interface IdempotentOptions {
  /** Default: the header `tl-dedupe-id`, else `ce_source` and `ce_id`. A message without a key is handled. */
  readonly key?: (message: Message, payload: unknown) => string | undefined;
  /** How long a handled key is remembered. */
  readonly ttlMs: number;
  /** Missing: memory of this process, one for each handler. */
  readonly store?: DedupeStore;
}

/** How messages are gathered for a handler. */
export interface BatchOptions {
  /** Messages at most: 1 to 1,000. */
  readonly size: number;
  /** How long the first one may wait for others. Default 50. */
  readonly waitMs?: number;
}

/** How often a handler may run. */
export interface RateLimit {
  /** Messages at most in any stretch of `perMs`: 1 to 100,000. */
  readonly count: number;
  /** Up to a day. */
  readonly perMs: number;
  /** A limit for each of these texts apart, instead of one for all: `({ key }) => key ?? ''`. */
  readonly by?: (message: Message) => string;
  /**
   * One limit for all processes that have the handler, on engines that claim `globalRates`; others refuse the handler with
   * `UNSUPPORTED`. While the engine is away its messages wait. Missing: each process has a limit of its own.
   */
  readonly global?: boolean;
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
export interface RegisteredHandler {
  /** `subscribe orders.placed`, for log lines and health. */
  readonly name: string;
  /** No new deliveries start; those under way finish. Stays so until `resume`, also when the bus starts later. */
  pause(): void;
  resume(): void;
  /** Stops fetching, waits at most `deadlineMs` for what runs, acknowledges, leaves. */
  close(deadlineMs: number): Promise<void>;
  /** Resolves when it reads: with `start` of the bus, or soon after when it was registered later. Rejects with why not. */
  ready(): Promise<void>;
  health(): HandlerHealth;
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

export type BatchHandler<T> = (payloads: T[], messages: Message[]) => Promise<void> | void;
