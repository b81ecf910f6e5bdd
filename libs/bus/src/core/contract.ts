import { JOB_LIMITS } from '@trunkline/jobs';
import { checkInteger, trackingOptions } from './tracking-options.js';
import { type Codec, bindCodec } from './codec.js';
import { TrunklineError } from './error.js';
import { type QueueWithKinds, type TrackedQueueWithKinds, withKinds } from './job-kinds.js';
import { type RetryPolicy, DEFAULT_RETRY, retryPolicy } from './retry.js';
import { checkedTimeout } from './timeouts.js';

export { checkedTimeout };

/** Settings used when a contract's channel is created. An existing channel keeps its own. */
export interface ChannelOptions {
  /** Default: the engine's, or 1 for a queue of the job store. */
  readonly partitions?: number;
  /**
   * How long messages are kept. For a queue this applies to finished jobs. A log-based queue on a broker also loses its
   * waiting jobs, after at least a week. Default: the engine's, or one hour for a call.
   */
  readonly retentionMs?: number;
}

/** A stream of events. Each subscriber group receives every message. */
export interface Topic<T, In = T> extends ChannelOptions {
  readonly kind: 'topic';
  readonly name: string;
  readonly codec: Codec<T, In>;
  /** Whether null may be published, to delete a key in a compacted topic. */
  readonly tombstones: boolean;
  /** Whether the latest message of each key is kept indefinitely. */
  readonly compact: boolean;
}

/** A work queue. Each job is processed by one worker. */
export interface Queue<T, In = T> extends ChannelOptions {
  readonly kind: 'queue';
  readonly name: string;
  readonly codec: Codec<T, In>;
  readonly retry: RetryPolicy;
  /** Whether jobs may have a `priority`. On the log-based store, the highest has its own channel, `<name>.high`. */
  readonly priorities: boolean;
  /** Present if `priorities` was given as a number. Otherwise a queue with priorities has two levels. */
  readonly priorityLevels?: number;
  /** The default `concurrency` of its workers. */
  readonly concurrency?: number;
  /** See {@link QueueOptions.maxWaiting}. */
  readonly maxWaiting?: number;
  /** The default `timeoutMs` of its workers. */
  readonly timeoutMs?: number;
  /** See {@link QueueOptions.sharing}. */
  readonly sharing?: 'leases' | 'partitions';
}

/** An error that responders may return; see {@link callError}. */
export interface DeclaredError {
  readonly code: string;
}

/** A request with one reply. */
export interface Call<Request, Reply, RequestIn = Request, ReplyIn = Reply> extends ChannelOptions {
  readonly kind: 'call';
  readonly name: string;
  readonly request: Codec<Request, RequestIn>;
  readonly reply: Codec<Reply, ReplyIn>;
  readonly timeoutMs: number;
  /** Whether every responding process receives each request; see `bus.gather`. */
  readonly broadcast?: boolean;
  /** @deprecated Use `broadcast`. */
  readonly everyone: boolean;
  /** The errors it may fail with. They are documentation, and are not enforced. */
  readonly errors: readonly DeclaredError[];
}

/** A request whose response is a stream of items. */
export interface StreamCall<Request, Item, RequestIn = Request, ItemIn = Item> extends ChannelOptions {
  readonly kind: 'stream';
  readonly name: string;
  readonly request: Codec<Request, RequestIn>;
  readonly item: Codec<Item, ItemIn>;
  /** The longest wait for the first item, and for each further item while the caller is waiting. */
  readonly timeoutMs: number;
  /** See {@link Call.errors}. */
  readonly errors: readonly DeclaredError[];
}

/** A request that is followed by a stream of parts and gets one reply. */
export interface UploadCall<
  Request,
  Part,
  Reply,
  RequestIn = Request,
  PartIn = Part,
  ReplyIn = Reply,
> extends ChannelOptions {
  readonly kind: 'upload';
  readonly name: string;
  readonly request: Codec<Request, RequestIn>;
  readonly part: Codec<Part, PartIn>;
  readonly reply: Codec<Reply, ReplyIn>;
  /** The longest wait without progress: for a responder, between the parts that it consumes, and for its reply. */
  readonly timeoutMs: number;
  /** See {@link Call.errors}. */
  readonly errors: readonly DeclaredError[];
}

/** Any contract, with unknown payload types. */
export type Contract =
  | Topic<unknown, never>
  | Queue<unknown, never>
  | Call<unknown, unknown, never, never>
  | StreamCall<unknown, unknown, never, never>
  | UploadCall<unknown, unknown, unknown, never, never, never>;

/** Whether the sender waits for a response. */
export function isCall(contract: Contract): contract is Exclude<Contract, { readonly kind: 'topic' | 'queue' }> {
  return contract.kind !== 'topic' && contract.kind !== 'queue';
}

/** Whether a contract is a queue with `tracked: true`. */
export function isTracked(contract: Contract): contract is TrackedQueue<unknown, never, unknown, never> {
  return 'tracked' in contract && contract.tracked === true;
}

/** Whether every responding process receives each request of a call. */
export function isBroadcastCall(contract: Contract): boolean {
  return contract.kind === 'call' && (contract.broadcast === true || contract.everyone);
}

export interface TopicOptions extends ChannelOptions {
  /** Allows null as a value, which deletes its key. Handlers then receive null too. Default: false. */
  readonly tombstones?: boolean;
  /**
   * Keeps the latest message of each key indefinitely and allows older ones to be removed, which suits `bus.table`. It
   * overrides `retentionMs`, and applies when the channel is created. Default: false.
   */
  readonly compact?: boolean;
}

export interface QueueOptions extends ChannelOptions {
  /** Default: 5 attempts, `exponential(200, 30_000)`. */
  readonly retry?: Partial<RetryPolicy>;
  /**
   * The number of priority levels, 2 to 16. `true` means 2: `high` and `normal`. More levels need the job store. Every
   * service that uses this queue must set it the same way. Default: false.
   */
  readonly priorities?: boolean | number;
  /** How many jobs of all its kinds run at once in a process, unless the worker sets its own: 1 to 10,000. Default: 16. */
  readonly concurrency?: number;
  /**
   * `enqueue` rejects with `QUEUE_FULL` while this many jobs are delayed, waiting or retrying. The senders' value applies.
   * It needs the job store. Default: no limit.
   */
  readonly maxWaiting?: number;
  /** The longest time for one attempt, unless the worker sets its own `timeoutMs`: 1 ms to one day. Default: no limit. */
  readonly timeoutMs?: number;
  /**
   * How workers divide the jobs. With `leases`, any worker takes the next job. With `partitions`, each worker owns
   * partitions. Partitions also apply to `order: 'partition'`, to `transactional`, where the engine has no leases, and to
   * a queue that used them before and has not been migrated. All workers must agree. Default: `leases`.
   */
  readonly sharing?: 'leases' | 'partitions';
}

/** The options of a queue whose jobs can be looked up, awaited and cancelled. */
export interface TrackedQueueOptions<Result = void, ResultIn = Result> extends QueueOptions {
  /** Stores the state of each job. Every worker of the queue must set it. */
  readonly tracked: true;
  /** Encodes the handler's return value. Default: no result is stored. */
  readonly result?: Codec<Result, ResultIn>;
  /** How long a finished job is kept: 0 to 366 days. The workers' value applies. Default: one day. */
  readonly keepFinishedMs?: number;
  /** How many finished jobs are kept: 0 to 1,000,000. The workers' value applies. Default: 10,000. */
  readonly keepFinishedCount?: number;
  /** With this or `keepFailedCount`, failed jobs have limits of their own. It needs the job store. Default: one day. */
  readonly keepFailedMs?: number;
  /** See `keepFailedMs`. Default: 10,000. */
  readonly keepFailedCount?: number;
}

/** A queue defined with `tracked: true`. */
export interface TrackedQueue<T, In = T, Result = void, ResultIn = Result> extends Queue<T, In> {
  readonly tracked: true;
  readonly result?: Codec<Result, ResultIn>;
  readonly keepFinishedMs: number;
  readonly keepFinishedCount: number;
  /** Both are present if failed jobs have limits of their own. */
  readonly keepFailedMs?: number;
  readonly keepFailedCount?: number;
}

export interface CallOptions<Request, Reply, RequestIn, ReplyIn> extends ChannelOptions {
  readonly request: Codec<Request, RequestIn>;
  readonly reply: Codec<Reply, ReplyIn>;
  /** The timeout of a request that does not set its own. Default: 30,000. */
  readonly timeoutMs?: number;
  /** Every process with a responder replies, instead of one of them. Send the request with `bus.gather`. Default: false. */
  readonly broadcast?: boolean;
  /** @deprecated Use `broadcast`. */
  readonly everyone?: boolean;
  /** The errors that responders may return, for documentation; see {@link callError}. */
  readonly errors?: readonly DeclaredError[];
}

export interface StreamCallOptions<Request, Item, RequestIn, ItemIn> extends ChannelOptions {
  readonly request: Codec<Request, RequestIn>;
  readonly item: Codec<Item, ItemIn>;
  /** The longest wait between two items, unless the request sets its own. Default: 30,000. */
  readonly timeoutMs?: number;
  /** See {@link CallOptions.errors}. */
  readonly errors?: readonly DeclaredError[];
}

export interface UploadCallOptions<Request, Part, Reply, RequestIn, PartIn, ReplyIn> extends ChannelOptions {
  /** The payload that the responder receives before the first part. */
  readonly request: Codec<Request, RequestIn>;
  readonly part: Codec<Part, PartIn>;
  readonly reply: Codec<Reply, ReplyIn>;
  /** The longest wait without progress, unless the upload sets its own. Default: 30,000. */
  readonly timeoutMs?: number;
  /** See {@link CallOptions.errors}. */
  readonly errors?: readonly DeclaredError[];
}

const TIMEOUT_MS = 30_000;
const CONCURRENCY_MAX = 10_000;
const WAITING_MAX = 1_000_000_000;

/**
 * Defines a topic. Throws `MISUSE` for an invalid name.
 *
 * @example
 * export const OrderPlaced = topic('orders.placed', json<{ id: string }>());
 */
export function topic<T, In = T>(
  name: string,
  codec: Codec<T, In>,
  options: TopicOptions & { readonly tombstones: true },
): Topic<T | null, In | null>;
export function topic<T, In = T>(name: string, codec: Codec<T, In>, options?: TopicOptions): Topic<T, In>;
export function topic<T, In>(name: string, codec: Codec<T, In>, options: TopicOptions = {}): Topic<T, In> {
  return Object.freeze({
    kind: 'topic',
    name: contractName('topic', name),
    codec: bindCodec(codec, name, 'value'),
    tombstones: options.tombstones ?? false,
    compact: options.compact ?? false,
    ...channelOptions(name, options),
  });
}

/**
 * Defines a queue. Throws `MISUSE` for an invalid name or option.
 *
 * @example
 * export const SendEmail = queue('email.send', json<{ to: string }>(), { retry: { attempts: 8 } });
 */
export function queue<T, In = T, Result = void, ResultIn = Result>(
  name: string,
  codec: Codec<T, In>,
  options: TrackedQueueOptions<Result, ResultIn>,
): TrackedQueueWithKinds<T, In, Result, ResultIn>;
export function queue<T, In = T>(name: string, codec: Codec<T, In>, options?: QueueOptions): QueueWithKinds<T, In>;
export function queue<T, In>(name: string, codec: Codec<T, In>, options: QueueOptions = {}): Queue<T, In> {
  const { timeoutMs, concurrency, maxWaiting } = options;
  if (maxWaiting !== undefined) checkInteger(`queue ${name}: maxWaiting`, maxWaiting, WAITING_MAX);
  if (concurrency !== undefined) checkInteger(`queue ${name}: concurrency`, concurrency, CONCURRENCY_MAX);
  return withKinds({
    kind: 'queue',
    name: contractName('queue', name),
    codec: bindCodec(codec, name, 'value'),
    retry: retryPolicy(options.retry, DEFAULT_RETRY, `queue ${name}`),
    ...priorityOptions(name, options),
    ...(concurrency !== undefined && { concurrency }),
    ...(maxWaiting !== undefined && { maxWaiting }),
    ...(timeoutMs !== undefined && { timeoutMs: checkedTimeout(`queue ${name}`, timeoutMs) }),
    ...sharingOption(name, options),
    ...trackingOptions(name, options),
    ...channelOptions(name, options),
  });
}

function callWithOneReply<Request, Reply, RequestIn = Request, ReplyIn = Reply>(
  name: string,
  options: CallOptions<Request, Reply, RequestIn, ReplyIn>,
): Call<Request, Reply, RequestIn, ReplyIn> {
  const broadcast = options.broadcast ?? options.everyone ?? false;
  return Object.freeze({
    kind: 'call',
    name: contractName('call', name),
    request: bindCodec(options.request, name, 'request'),
    reply: bindCodec(options.reply, name, 'reply'),
    timeoutMs: timeoutOf(name, options.timeoutMs),
    broadcast,
    everyone: broadcast,
    errors: options.errors ?? [],
    ...channelOptions(name, options),
  });
}

function callWithStream<Request, Item, RequestIn = Request, ItemIn = Item>(
  name: string,
  options: StreamCallOptions<Request, Item, RequestIn, ItemIn>,
): StreamCall<Request, Item, RequestIn, ItemIn> {
  return Object.freeze({
    kind: 'stream',
    name: contractName('call', name),
    request: bindCodec(options.request, name, 'request'),
    item: bindCodec(options.item, name, 'item'),
    timeoutMs: timeoutOf(name, options.timeoutMs),
    errors: options.errors ?? [],
    ...channelOptions(name, options),
  });
}

function callWithParts<Request, Part, Reply, RequestIn = Request, PartIn = Part, ReplyIn = Reply>(
  name: string,
  options: UploadCallOptions<Request, Part, Reply, RequestIn, PartIn, ReplyIn>,
): UploadCall<Request, Part, Reply, RequestIn, PartIn, ReplyIn> {
  return Object.freeze({
    kind: 'upload',
    name: contractName('call', name),
    request: bindCodec(options.request, name, 'request'),
    part: bindCodec(options.part, name, 'part'),
    reply: bindCodec(options.reply, name, 'reply'),
    timeoutMs: timeoutOf(name, options.timeoutMs),
    errors: options.errors ?? [],
    ...channelOptions(name, options),
  });
}

/**
 * Defines a call. `call.stream` defines one that responds with many items, and `call.upload` one that sends many parts
 * and gets one reply. Throws `MISUSE` for an invalid name or timeout.
 *
 * @example
 * export const GetPrice = call('prices.get', { request: json<{ sku: string }>(), reply: json<number>() });
 */
export const call = Object.assign(callWithOneReply, { stream: callWithStream, upload: callWithParts });

/** The maximum length of a name. It leaves space for the suffix `.<group>.dead`. */
export const NAME_LENGTH_MAX = 150;

/** Validates and returns a contract's name: 1 to 150 of `[a-zA-Z0-9._-]`, without a suffix that the bus reserves. */
export function contractName(kind: string, name: string): string {
  channelName(`${kind} "${name}"`, name);
  const ending = ['.inbox', '.control'].find((own) => name.endsWith(own));
  if (ending !== undefined) {
    throw new TrunklineError(
      'MISUSE',
      `${kind} "${name}": names that end with ${ending} are reserved; choose another name`,
    );
  }
  return name;
}

/** Validates and returns a string that becomes part of a channel's name. */
export function channelName(what: string, name: string): string {
  if (name.length === 0 || name.length > NAME_LENGTH_MAX || !/^[a-zA-Z0-9._-]+$/.test(name)) {
    throw new TrunklineError(
      'MISUSE',
      `${what}: a name must have 1 to ${NAME_LENGTH_MAX} characters from a-z A-Z 0-9 . _ -`,
    );
  }
  if (/^\.+$/.test(name) || name.startsWith('__')) {
    throw new TrunklineError('MISUSE', `${what}: a name must not consist only of dots or start with __`);
  }
  return name;
}

function priorityOptions(
  name: string,
  { priorities }: QueueOptions,
): Pick<Queue<unknown>, 'priorities' | 'priorityLevels'> {
  const given = priorities ?? false;
  if (typeof given === 'boolean') return { priorities: given };
  if (Number.isInteger(given) && given >= 2 && given <= JOB_LIMITS.priorityLevels)
    return { priorities: true, priorityLevels: given };
  const expected = `true, false or an integer from 2 to ${JOB_LIMITS.priorityLevels}`;
  throw new TrunklineError('MISUSE', `queue ${name}: priorities must be ${expected}, got ${String(given)}`);
}

function sharingOption(name: string, { sharing }: QueueOptions): Pick<QueueOptions, 'sharing'> {
  if (sharing === undefined) return {};
  if (sharing === 'leases' || sharing === 'partitions') return { sharing };
  throw new TrunklineError('MISUSE', `${name}: sharing must be 'leases' or 'partitions', got ${String(sharing)}`);
}

function channelOptions(name: string, { partitions, retentionMs }: ChannelOptions): ChannelOptions {
  if (partitions !== undefined && !(Number.isInteger(partitions) && partitions >= 1 && partitions <= 10_000)) {
    throw new TrunklineError('MISUSE', `${name}: partitions must be an integer from 1 to 10000, got ${partitions}`);
  }
  if (retentionMs !== undefined && !(Number.isSafeInteger(retentionMs) && retentionMs > 0)) {
    throw new TrunklineError('MISUSE', `${name}: retentionMs must be a positive integer, got ${retentionMs}`);
  }
  return { ...(partitions !== undefined && { partitions }), ...(retentionMs !== undefined && { retentionMs }) };
}

function timeoutOf(name: string, timeoutMs: number = TIMEOUT_MS): number {
  return checkedTimeout(`call ${name}`, timeoutMs);
}

/** A channel name has at most 249 characters, and `.redriven` is appended to the group's name. */
const GROUP_LENGTH_MAX = 240;

/** The full name of a group, `<contract>.<group>`. Throws `MISUSE` if it is invalid or too long. */
export function groupName(contract: Contract, group: string): string {
  const name = `${contract.name}.${channelName(`group "${group}" of ${contract.name}`, group)}`;
  if (name.length > GROUP_LENGTH_MAX) {
    throw new TrunklineError(
      'MISUSE',
      `${name}: a contract name and its group must not exceed ${GROUP_LENGTH_MAX} characters together`,
    );
  }
  return name;
}

/** The group of all workers of a queue, across services. */
export const WORKERS = 'workers';

/** The group of all responders of a call, across services. */
export const RESPONDERS = 'responders';
