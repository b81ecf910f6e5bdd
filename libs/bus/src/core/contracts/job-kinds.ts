import { type Codec, bindCodec } from './codec.js';
import type { Contract, Queue, TrackedQueue } from './contract-types.js';
import type { MessageHeaders } from '../port/messages.js';
import { TrunklineError, USE_COMBINED } from '../errors/error.js';
import { checkContract, typeName, wrongType } from '../options/input-types.js';
import { type Names, checkOptionNames } from '../options/option-names.js';
import { checkJobName, nameInHeaders } from '../jobs/job-names.js';
import { type RetryPolicy, retryPolicy, RETRY_OPTIONS } from '../options/retry.js';
import { type RunTimes, checkedRunTimes } from '../options/run-times.js';
import { checkedTimeout } from '../options/timeouts.js';
import { trackingOptions } from '../options/tracking-options.js';
import { isEventKind } from './event-kinds.js';

type AnyQueue = Queue<unknown, never>;

/** The settings in which a kind may differ from its queue. */
export interface JobKindOptions extends RunTimes {
  /** Applied over the queue's policy. */
  readonly retry?: Partial<RetryPolicy>;
  /** The longest time for one attempt. Default: the queue's. */
  readonly timeoutMs?: number;
}

export interface TrackedJobKindOptions<
  Result = void,
  ResultIn = Result,
  Output = unknown,
  OutputIn = never,
> extends JobKindOptions {
  /** Encodes the handler's return value. Default: the queue's codec, and the handler may return nothing. */
  readonly result?: Codec<Result, ResultIn>;
  /** Encodes the items of `message.emit`. Default: no output, whatever the queue's own jobs have. */
  readonly output?: Codec<Output, OutputIn>;
}

/** One type of job in a queue. Use it like a queue; its `name` is the queue's. */
export interface JobKind<T, In = T> extends Queue<T, In> {
  readonly kindName: string;
  readonly queue: AnyQueue;
}

/** A kind of a queue defined with `tracked: true`. */
export interface TrackedJobKind<T, In = T, Result = void, ResultIn = Result, Output = unknown, OutputIn = never>
  extends TrackedQueue<T, In, Result, ResultIn, Output, OutputIn>, JobKind<T, In> {}

/** A queue as `queue` returns it. */
export interface QueueWithKinds<T, In = T> extends Queue<T, In> {
  /**
   * Defines a type of job with its own payload and handler. The kinds of a queue share its concurrency, limits, pause,
   * counts and dead letters. They need the job store.
   *
   * @throws {TrunklineError} `MISUSE` unless the name is new in this queue and has 1 to 256 bytes as UTF-8.
   * @example
   * export const Resize = Media.jobKind('resize', json<{ url: string }>(), { timeoutMs: 60_000 });
   */
  jobKind<K, KIn = K>(name: string, codec: Codec<K, KIn>, options?: JobKindOptions): JobKind<K, KIn>;
}

/** The input type of a kind's result codec: that of the queue's codec, if the kind has the queue's result type. */
type InputOf<Own, Inherited, InheritedIn> = [Own, Inherited] extends [Inherited, Own] ? InheritedIn : Own;

/** A tracked queue as `queue` returns it. */
export interface TrackedQueueWithKinds<
  T,
  In = T,
  Result = void,
  ResultIn = Result,
  Output = unknown,
  OutputIn = never,
> extends TrackedQueue<T, In, Result, ResultIn, Output, OutputIn> {
  /** See {@link QueueWithKinds.jobKind}. */
  jobKind<
    K,
    KIn = K,
    KResult = Result | void,
    KResultIn = InputOf<KResult, Result | void, ResultIn | void>,
    KOutput = unknown,
    KOutputIn = never,
  >(
    name: string,
    codec: Codec<K, KIn>,
    options?: TrackedJobKindOptions<KResult, KResultIn, KOutput, KOutputIn>,
  ): TrackedJobKind<K, KIn, KResult, KResultIn, KOutput, KOutputIn>;
}

/** Registered globally, because the CLI reads contracts that another copy of the library has created. */
const KINDS = Symbol.for('trunkline.jobKinds');
const ALL_KINDS_OF = Symbol.for('trunkline.allKindsOf');
const INHERITS_RESULT = Symbol.for('trunkline.inheritsResult');
const KIND_OPTIONS: Names<TrackedJobKindOptions<unknown>> = {
  retry: RETRY_OPTIONS,
  timeoutMs: true,
  leaseMs: true,
  drainMs: true,
  result: true,
  output: true,
};
const NO_KINDS: ReadonlyMap<string, JobKind<unknown, never>> = new Map();

/** Adds `jobKind` to a queue, and freezes it. The additions are not enumerable, so the contract stays plain data. */
export function withKinds<T, In>(queue: Queue<T, In>): Queue<T, In> {
  const kinds = new Map<string, JobKind<unknown, never>>();
  const jobKind = (name: string, codec: Codec<unknown>, options: TrackedJobKindOptions<unknown> = {}): AnyQueue => {
    checkKindName(queue.name, name);
    const kind = defineKind(queue, name, codec, options);
    if (kinds.has(name)) throw new TrunklineError('MISUSE', `${labelOf(kind)} is defined twice; share one definition`);
    kinds.set(name, kind);
    return kind;
  };
  return Object.freeze(Object.defineProperties(queue, { jobKind: { value: jobKind }, [KINDS]: { value: kinds } }));
}

function defineKind(
  queue: AnyQueue,
  kindName: string,
  codec: Codec<unknown>,
  options: TrackedJobKindOptions<unknown>,
): JobKind<unknown, never> {
  const {
    result: inherited,
    output: _output,
    ...shared
  }: AnyQueue & { readonly result?: unknown; readonly output?: unknown } = queue;
  const subject = `queue ${queue.name}, kind ${JSON.stringify(kindName)}`;
  if (typeof Reflect.get(Object(codec), 'encode') !== 'function')
    throw wrongType(`${subject}: the second argument`, 'a codec', codec);
  if (typeName(options) !== 'Object') throw wrongType(`${subject}: the options`, 'an object', options);
  checkOptionNames(subject, options, KIND_OPTIONS);
  const { retry, timeoutMs, result, output } = options;
  return Object.freeze({
    ...trackingOptions(queue.name, { tracked: 'tracked' in queue, result, output }),
    ...shared,
    ...(result === undefined && inherited !== undefined && { result: inherited, [INHERITS_RESULT]: true }),
    kindName,
    queue,
    codec: bindCodec(codec, queue.name, 'value'),
    retry: retryPolicy(retry, queue.retry, subject),
    ...checkedRunTimes(subject, options),
    ...(timeoutMs !== undefined && { timeoutMs: checkedTimeout(subject, timeoutMs) }),
  });
}

/**
 * Lets one handler take the jobs of a queue and of all its kinds, except those that have a handler of their own.
 * `message.kind` names the kind, whose codecs, retries and timeout apply. The kinds must be defined before the handler
 * is registered. `T` is the union of their payloads, which the compiler cannot check.
 *
 * @example
 * \@Work(allKinds(Media))
 * process(payload: unknown, { kind }: Message) {}
 */
export function allKinds<T = unknown>(
  queue: TrackedQueue<unknown, never, unknown, never>,
): TrackedQueue<T, never, unknown, unknown, unknown, unknown>;
export function allKinds<T = unknown>(queue: AnyQueue): Queue<T, never>;
export function allKinds(queue: AnyQueue): AnyQueue {
  checkContract(queue, 'allKinds: the queue');
  if (!Object.hasOwn(queue, KINDS))
    throw new TrunklineError('MISUSE', `allKinds takes the result of queue(), got ${labelOf(queue)}`);
  return Object.freeze({ ...queue, [ALL_KINDS_OF]: queue });
}

/** The queue that was passed to `allKinds`. Undefined for any other contract. */
export function queueOfAllKinds(contract: Contract): AnyQueue | undefined {
  return (contract as { readonly [ALL_KINDS_OF]?: AnyQueue })[ALL_KINDS_OF];
}

/** The contracts that a handler of this one may receive. */
export function handledContracts<C extends Contract>(contract: C): readonly (C | AnyQueue)[] {
  const queue = queueOfAllKinds(contract);
  return queue === undefined ? [contract] : [...kindsOf(queue).values(), queue];
}

/** Throws `MISUSE` for an invalid name. */
export function checkKindName(queue: string, name: unknown): void {
  checkJobName(queue, 'kind', name);
}

/** Whether a contract was defined with `jobKind`. */
export function isJobKind(contract: Contract): contract is JobKind<unknown, never> {
  return contract.kind === 'queue' && 'kindName' in contract;
}

/** The kind of the contract's jobs or events. It is empty for a queue or topic itself. */
export function kindNameOf(contract: Contract): string {
  return isJobKind(contract) || isEventKind(contract) ? contract.kindName : '';
}

/** The queue or topic of a kind, or else the contract itself. */
export function withoutKind<C extends Contract>(contract: C): C | AnyQueue {
  if (isEventKind(contract)) return contract.topic as C;
  return isJobKind(contract) ? contract.queue : (queueOfAllKinds(contract) ?? contract);
}

/** The kinds that have been defined for a queue, by name. */
export function kindsOf(contract: Contract): ReadonlyMap<string, JobKind<unknown, never>> {
  return (withoutKind(contract) as { readonly [KINDS]?: typeof NO_KINDS })[KINDS] ?? NO_KINDS;
}

/** The kind of a job's record. Like the job store, it ignores a header that is too long. */
export function kindInHeaders(headers: MessageHeaders): string {
  return nameInHeaders(headers, 'kind') ?? '';
}

/** The codec for the payload of a job of this kind. Throws `DECODE_FAILED` if `contract` does not cover that kind. */
export function payloadCodec(contract: AnyQueue, kindName: string): Codec<unknown, never> {
  if (kindName === kindNameOf(contract)) return contract.codec;
  if (isJobKind(contract)) throw new TrunklineError('DECODE_FAILED', otherKind(contract, kindName));
  const kind = kindsOf(contract).get(kindName);
  if (kind !== undefined) return kind.codec;
  const detail = `the job has the kind ${JSON.stringify(kindName)}, which this process has not defined`;
  throw new TrunklineError('DECODE_FAILED', `${contract.name}: ${detail}`);
}

/** Whether a kind has its `result` codec from its queue. */
export function inheritsResult(contract: Contract | undefined): boolean {
  return contract !== undefined && INHERITS_RESULT in contract;
}

/** Whether the contract's `result` codec is the one that encodes the results of jobs of this kind. */
export function coversResult(contract: AnyQueue, kindName: string): boolean {
  const own = kindNameOf(contract);
  return (
    own === kindName || [own, kindName].every((name) => name === '' || inheritsResult(kindsOf(contract).get(name)))
  );
}

/** The error message for a job that was read with the contract of another kind. */
export function otherKind(contract: AnyQueue, kindName: string): string {
  const actual = kindName === '' ? 'no kind' : `the kind ${JSON.stringify(kindName)}`;
  return `${labelOf(contract)}: the job has ${actual}; read it with its own contract`;
}

/** Such as `media` or `media, kind "resize"`. */
export function labelOf(contract: Contract): string {
  const kind = kindNameOf(contract);
  return kind === '' ? contract.name : `${contract.name}, kind ${JSON.stringify(kind)}`;
}

export function migrateCommand(queue: string): string {
  return `trunkline queues migrate ${queue} --to job-store`;
}

/** For a caller that does not know why the queue is log-based. */
const ANY_REMEDY = `on Apache Kafka, ${USE_COMBINED}; elsewhere, unless its workers own partitions, see: ${migrateCommand('<queue>')}`;

/** The error for a feature that the log-based store lacks. */
export function needsJobStore(queue: string, feature: string, remedy = ANY_REMEDY): TrunklineError {
  const detail = `${feature} needs the job store, but this queue is log-based; ${remedy}`;
  return new TrunklineError('UNSUPPORTED', `${queue}: ${detail}`);
}
