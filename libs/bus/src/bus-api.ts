import type { DeadLetterBox } from './operations/dead-letters/dead-letter-box.js';
import type { HistoryOptions, PastMessage } from './operations/admin/decoded-history.js';
import type { HandlerGroup } from './operations/admin/handler-group.js';
import type { ClassOf } from './operations/admin/native.js';
import type { Call, Contract, Queue, StreamCall, Topic, UploadCall } from './core/contracts/contract.js';
import type {
  BatchHandler,
  Batched,
  RegisteredHandler,
  RespondHandler,
  RespondOptions,
  ScheduleHandler,
  ScheduleOptions,
  StreamHandler,
  SubscribeHandler,
  SubscribeOptions,
  UploadHandler,
  WorkHandler,
  WorkOptions,
} from './core/options/handler-options.js';
import type { BusHealth } from './core/monitoring/health.js';
import type { Items } from './core/iterators.js';
import type {
  EnqueueOptions,
  GatherOptions,
  Gathered,
  PublishOptions,
  RequestOptions,
  StreamOptions,
} from './core/options/send-options.js';
import type { Recurrence } from './queues/schedules/recurrence.js';
import type { Table, TableOptions } from './topics/table.js';

/** The operations of a bus. `Bus` implements them, and so must a test double. */
export interface BusApi {
  readonly service: string;
  publish<T, In>(topic: Topic<T, In>, value: NoInfer<In>, options?: PublishOptions): Promise<void>;
  enqueue<T, In>(queue: Queue<T, In>, job: NoInfer<In>, options?: EnqueueOptions): Promise<void>;
  request<Req, Rep, ReqIn, RepIn>(
    call: Call<Req, Rep, ReqIn, RepIn>,
    value: NoInfer<ReqIn>,
    options?: RequestOptions,
  ): Promise<Rep>;
  /** Sends a request to all responders of a `broadcast` call. */
  gather<Req, Rep, ReqIn, RepIn>(
    call: Call<Req, Rep, ReqIn, RepIn>,
    value: NoInfer<ReqIn>,
    options?: GatherOptions,
  ): Promise<Gathered<Rep>>;
  requestStream<Req, Item, ReqIn, ItemIn>(
    call: StreamCall<Req, Item, ReqIn, ItemIn>,
    value: NoInfer<ReqIn>,
    options?: StreamOptions,
  ): AsyncIterableIterator<Item>;
  upload<Req, Part, Rep, ReqIn, PartIn, RepIn>(
    call: UploadCall<Req, Part, Rep, ReqIn, PartIn, RepIn>,
    value: NoInfer<ReqIn>,
    parts: Items<NoInfer<PartIn>>,
    options?: RequestOptions,
  ): Promise<Rep>;

  /**
   * Handlers can be registered before and after `start`. An invalid one throws `MISUSE` immediately, or makes `start`
   * reject.
   */
  subscribe<T, In>(
    topic: Topic<T, In>,
    handler: BatchHandler<NoInfer<T>>,
    options: SubscribeOptions & Batched,
  ): RegisteredHandler;
  subscribe<T, In>(
    topic: Topic<T, In>,
    handler: SubscribeHandler<NoInfer<T>>,
    options?: SubscribeOptions,
  ): RegisteredHandler;
  work<T, In>(
    queue: Queue<T, In>,
    handler: BatchHandler<NoInfer<T>>,
    options: WorkOptions & Batched,
  ): RegisteredHandler;
  work<T, In>(queue: Queue<T, In>, handler: WorkHandler<NoInfer<T>>, options?: WorkOptions): RegisteredHandler;
  /** Runs `handler` at each scheduled time, in one process of the service. */
  schedule(name: string, when: Recurrence, handler: ScheduleHandler, options?: ScheduleOptions): RegisteredHandler;
  respond<Req, Rep, ReqIn, RepIn>(
    call: Call<Req, Rep, ReqIn, RepIn>,
    handler: RespondHandler<NoInfer<Req>, NoInfer<RepIn>>,
    options?: RespondOptions,
  ): RegisteredHandler;
  respondStream<Req, Item, ReqIn, ItemIn>(
    call: StreamCall<Req, Item, ReqIn, ItemIn>,
    handler: StreamHandler<NoInfer<Req>, NoInfer<ItemIn>>,
    options?: RespondOptions,
  ): RegisteredHandler;

  respondUpload<Req, Part, Rep, ReqIn, PartIn, RepIn>(
    call: UploadCall<Req, Part, Rep, ReqIn, PartIn, RepIn>,
    handler: UploadHandler<NoInfer<Req>, NoInfer<Part>, NoInfer<RepIn>>,
    options?: RespondOptions,
  ): RegisteredHandler;

  /** Reads the stored messages of a topic or queue, without a group. */
  history<T, In>(
    of: Topic<T, In> | Queue<T, In>,
    options?: HistoryOptions,
  ): AsyncGenerator<PastMessage<T>, void, undefined>;
  /** The latest value of each key of a topic, in the memory of this process. */
  table<T, In>(topic: Topic<T | null, In>, options?: TableOptions): Table<T>;
  /** The dead letters of a group. */
  deadLetters(group: string): DeadLetterBox;
  /** All handlers of a contract's group, in every process. */
  group(contract: Contract, name?: string): HandlerGroup;
  /** The engine's own client. */
  native(): unknown;
  native<T>(type: ClassOf<T>): T;

  /** Resolves when every registered handler is consuming. */
  start(): Promise<void>;
  /** Shuts down gracefully, waiting at most `deadlineMs` for running handlers. Default: the `drainMs` of each. */
  drain(deadlineMs?: number): Promise<void>;
  /** Like `drain`, but does not wait for handlers. */
  close(): Promise<void>;
  health(): BusHealth;
}
