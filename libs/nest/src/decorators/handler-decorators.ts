import 'reflect-metadata';
import type {
  BatchResults,
  Batched,
  Call,
  Contract,
  JobFailureOptions,
  Message,
  PayloadOf,
  Queue,
  Recurrence,
  RespondOptions,
  ScheduleOptions,
  ScheduledRun,
  StreamCall,
  SubscribeOptions,
  Topic,
  TopicList,
  TopicPattern,
  TrackedQueue,
  UntrackedQueue,
  UploadCall,
  UploadMessage,
  WorkOptions,
} from '@trunkline/bus';
import type { Observable } from 'rxjs';
import type { HandlerMetadata, BusSelector } from './handler-metadata.js';
import type { HandlerTarget } from './handler-target.js';
import { declareHandler } from './declarations.js';
import { defaultParameters } from './parameter-decorators.js';

/** The return type of a handler: a value, a promise, or an Observable whose last value is used. */
export type HandlerResult<T> = T | Promise<T> | Observable<T>;

/**
 * The signature that a contract requires: the payload comes first, then the message or decorated parameters.
 *
 * `never[]` lets every further parameter have any type. Only the first one is checked.
 */
type Handler<Payload, Result> = (payload: Payload, ...further: never[]) => Result;
type Decorator<Payload, Result> = <Method extends Handler<Payload, Result>>(
  target: object,
  key: string | symbol,
  descriptor: TypedPropertyDescriptor<Method>,
) => void;

/**
 * The first parameter of a decorator's last overload, which is the only one whose error the compiler shows. It accepts
 * every valid target, so that the error is about a misspelled option. For a wrong contract, it names the right decorator.
 * The optional property makes the compiler prefer the earlier overloads, which check the method's type.
 */
type Target<Given, Name, Valid> = Given extends Name | Valid
  ? Given & { readonly isLastOverload?: never }
  : Given extends { readonly kind: 'queue' }
    ? 'a queue needs @Work'
    : Given extends { readonly kind: 'topic' }
      ? 'a topic needs @Subscribe'
      : Given extends Contract
        ? 'a call needs @Respond'
        : Name;

/**
 * Handles the messages of a topic. The instances of a service form one group, so each message goes to one of them, at
 * least once. With `broadcast: true`, it goes to every instance.
 *
 * If the topic is given by name, the payload's class is read from the parameter's type and validated as with `dto`. If
 * it is given as a contract, a method of the wrong type does not compile.
 *
 * It also takes a list of topics, a `topicPattern`, or a RegExp, whose payload is read like that of a name.
 * `message.channel` then names the topic. See `Bus.subscribe`.
 *
 * @example
 * \@Subscribe(OrderPlaced)
 * async onOrder(order: Order, message: Message) {}
 */
export function Subscribe<T, In>(
  topic: Topic<T, In>,
  options: SubscribeOptions<NoInfer<T>> & Batched & BusSelector,
): Decorator<T[], HandlerResult<void>>;
export function Subscribe<T, In>(
  topic: Topic<T, In>,
  options?: SubscribeOptions<NoInfer<T>> & BusSelector,
): Decorator<T, HandlerResult<void>>;
export function Subscribe<Topics extends TopicList>(
  topics: Topics,
  options: SubscribeOptions<NoInfer<PayloadOf<Topics>>> & Batched & BusSelector,
): Decorator<PayloadOf<Topics>[], HandlerResult<void>>;
export function Subscribe<Topics extends TopicList>(
  topics: Topics,
  options?: SubscribeOptions<NoInfer<PayloadOf<Topics>>> & BusSelector,
): Decorator<PayloadOf<Topics>, HandlerResult<void>>;
export function Subscribe<T>(
  pattern: TopicPattern<T>,
  options: SubscribeOptions<NoInfer<T>> & Batched & BusSelector,
): Decorator<T[], HandlerResult<void>>;
export function Subscribe<T>(
  pattern: TopicPattern<T>,
  options?: SubscribeOptions<NoInfer<T>> & BusSelector,
): Decorator<T, HandlerResult<void>>;
export function Subscribe(
  name: string | readonly string[] | RegExp,
  options?: SubscribeOptions<never> & BusSelector,
): Decorator<never, HandlerResult<void>>;
export function Subscribe<Given>(
  topic: Target<Given, string | readonly string[] | RegExp, Topic<unknown, never> | TopicList | TopicPattern<unknown>>,
  options?: SubscribeOptions<never> & Partial<Batched> & BusSelector,
): Decorator<never, HandlerResult<void>>;
export function Subscribe(contract: unknown, options: SubscribeOptions<never> & BusSelector = {}): MethodDecorator {
  const { bus, ...rest } = options;
  return handlerDecorator({
    kind: 'subscribe',
    contract: contract as HandlerTarget,
    options: rest as SubscribeOptions,
    ...(bus && { bus }),
  });
}

/**
 * Processes the jobs of a queue. Each job goes to one worker. Resolving acknowledges the job, throwing `Reject`
 * dead-letters it, and any other error is retried according to the queue's retry policy.
 *
 * @example
 * \@Work(SendEmail, { concurrency: 20 })
 * async send(job: Email) {}
 */
export function Work<T, In, Result, ResultIn>(
  queue: TrackedQueue<T, In, Result, ResultIn>,
  options: WorkOptions<NoInfer<T>> & Batched & BusSelector,
): Decorator<T[], HandlerResult<BatchResults<ResultIn>>>;
export function Work<T, In, Result, ResultIn>(
  queue: TrackedQueue<T, In, Result, ResultIn>,
  options?: WorkOptions<NoInfer<T>> & BusSelector,
): Decorator<T, HandlerResult<ResultIn>>;
export function Work<T, In>(
  queue: UntrackedQueue<T, In>,
  options: WorkOptions<NoInfer<T>> & Batched & BusSelector,
): Decorator<T[], HandlerResult<void>>;
export function Work<T, In>(
  queue: UntrackedQueue<T, In>,
  options?: WorkOptions<NoInfer<T>> & BusSelector,
): Decorator<T, HandlerResult<void>>;
export function Work(name: string, options?: WorkOptions<never> & BusSelector): Decorator<never, HandlerResult<void>>;
export function Work<Given>(
  queue: Target<Given, string, Queue<unknown, never>>,
  options?: WorkOptions<never> & Partial<Batched> & BusSelector,
): Decorator<never, HandlerResult<void>>;
export function Work(contract: unknown, options: WorkOptions<never> & BusSelector = {}): MethodDecorator {
  const { bus, ...rest } = options;
  return handlerDecorator({
    kind: 'work',
    contract: contract as Contract | string,
    options: rest as WorkOptions,
    ...(bus && { bus }),
  });
}

/**
 * Runs a method once per service for each job of a queue or kind that fails permanently, even if its worker crashed. See
 * `Bus.onJobFailed`.
 *
 * @example
 * \@OnJobFailed(Resize)
 * async markFailed(input: ResizeInput, failure: JobFailure) {}
 */
export function OnJobFailed<T, In>(
  queue: Queue<T, In>,
  options?: JobFailureOptions & BusSelector,
): Decorator<T, HandlerResult<void>>;
export function OnJobFailed(contract: unknown, options: JobFailureOptions & BusSelector = {}): MethodDecorator {
  const { bus, ...rest } = options;
  return handlerDecorator({ kind: 'onJobFailed', contract: contract as Contract, options: rest, ...(bus && { bus }) });
}

/**
 * Runs a method on a schedule, in one process of the service. The schedule survives restarts: runs that were missed in
 * the meantime are made up by one late run. A failed run is retried and dead-lettered like a job.
 *
 * @example
 * \@Schedule('nightly', cron('0 3 * * *'))
 * async clean() {}
 */
export function Schedule(
  name: string,
  when: Recurrence,
  options: ScheduleOptions & BusSelector = {},
): Decorator<ScheduledRun, HandlerResult<void>> {
  const { bus, ...rest } = options;
  return handlerDecorator({ kind: 'schedule', name, when, options: rest, ...(bus && { bus }) });
}

/** The items of a streamed response. */
type Items<T> = AsyncIterable<T> | Iterable<T> | Promise<AsyncIterable<T>>;

/** Decorates a method that receives an upload. The parts are in its second parameter, the message. */
type UploadDecorator<Payload, Part, Result> = <
  Method extends (payload: Payload, message: UploadMessage<Part>, ...further: never[]) => Result,
>(
  target: object,
  key: string | symbol,
  descriptor: TypedPropertyDescriptor<Method>,
) => void;

/**
 * Responds to a call. The method returns one value, or for `call.stream` a generator of items. For `call.upload` it
 * reads `message.parts` and then returns one value.
 *
 * @example
 * \@Respond(PriceOf)
 * price(product: string): number {}
 */
export function Respond<Request, Reply, RequestIn, ReplyIn>(
  call: Call<Request, Reply, RequestIn, ReplyIn>,
  options?: RespondOptions & BusSelector,
): Decorator<Request, HandlerResult<ReplyIn>>;
export function Respond<Request, Item, RequestIn, ItemIn>(
  call: StreamCall<Request, Item, RequestIn, ItemIn>,
  options?: RespondOptions & BusSelector,
): Decorator<Request, Items<ItemIn>>;
export function Respond<Request, Part, Reply, RequestIn, PartIn, ReplyIn>(
  call: UploadCall<Request, Part, Reply, RequestIn, PartIn, ReplyIn>,
  options?: RespondOptions & BusSelector,
): UploadDecorator<Request, Part, HandlerResult<ReplyIn>>;
export function Respond(contract: unknown, options: RespondOptions & BusSelector = {}): MethodDecorator {
  const { bus, ...rest } = options;
  return handlerDecorator({ kind: 'respond', contract: contract as Contract, options: rest, ...(bus && { bus }) });
}

/** The second argument of a handler that has no parameter decorators. */
export type { Message };

function handlerDecorator(metadata: HandlerMetadata): MethodDecorator {
  return (target, key, descriptor) => {
    const method: unknown = descriptor.value;
    if (typeof method !== 'function')
      throw new TypeError(`${String(key)}: a handler decorator can only be applied to a method`);
    declareHandler(target, key, method, metadata);
    defaultParameters(target, key);
    eraseTypeOnlyImports(target, key);
  };
}

/**
 * TypeScript emits `Function` as the type of a class that was imported with `import type`. A ValidationPipe treats that
 * as a class with no allowed properties and rejects every message. `Object` makes it skip validation.
 */
function eraseTypeOnlyImports(target: object, key: string | symbol): void {
  const types: unknown = Reflect.getMetadata('design:paramtypes', target, key);
  if (!Array.isArray(types)) return;
  const known = types.map((type: unknown) => (type === Function ? Object : type));
  Reflect.defineMetadata('design:paramtypes', known, target, key);
}
