import type { Logger } from '@trunkline/kernel';
import type { BatchHandler } from './batches.js';
import type { Call, Contract, Queue, StreamCall, Topic, UploadCall } from './contract.js';
import { channelName } from './contract.js';
import { Control } from './control.js';
import { DeadLetterBox } from './dead-letter-box.js';
import { TrunklineError } from './error.js';
import type { BusFigures } from './figures.js';
import { gather } from './gather.js';
import { HandlerGroup } from './handler-group.js';
import { healthOf } from './health.js';
import { Inbox } from './inbox.js';
import type { Items } from './iterators.js';
import type { Lane } from './lane.js';
import { type HandlerControl, Lifecycle } from './lifecycle.js';
import { booleanOption, makeParts } from './make-parts.js';
import { type ClassOf, nativeOf } from './native.js';
import type {
  Batched,
  BusHealth,
  BusOptions,
  EnqueueOptions,
  GatherOptions,
  Gathered,
  HandlerLane,
  HistoryOptions,
  PastMessage,
  PublishOptions,
  RequestOptions,
  RespondHandler,
  RespondOptions,
  ScheduleHandler,
  ScheduleOptions,
  StreamHandler,
  StreamOptions,
  SubscribeHandler,
  SubscribeOptions,
  UploadHandler,
  WorkHandler,
  WorkOptions,
} from './options.js';
import type { BusParts } from './parts.js';
import { pastMessages } from './past-messages.js';
import { Pauses } from './pauses.js';
import type { Handler } from './pipeline.js';
import { PreparedMessages } from './prepared.js';
import { PubSub } from './pub-sub.js';
import { Requests } from './requests.js';
import { Responder } from './responder.js';
import { type Recurrence, Schedule } from './schedules.js';
import { checkRequestOptions } from './send-checks.js';
import { Sender } from './sender.js';
import { Slots } from './slots.js';
import { type StreamParts, streamLane, uploadLane } from './stream-responder.js';
import { Streams } from './streams.js';
import { Table, type TableOptions } from './table.js';
import type { BusVerbs } from './verbs.js';
import { WorkQueue } from './work-queue.js';

/**
 * Publish/subscribe, work queues and request/response over one engine.
 *
 * The bus owns its engine from `start` on and closes it. Everything that waits here has a deadline or a limit.
 */
export class Bus implements BusVerbs {
  readonly service: string;
  /** The `logger` of its options, or one that logs nothing. */
  readonly logger: Logger;
  /** Messages that are made now and sent later: for outboxes. */
  readonly prepared: PreparedMessages;
  readonly #parts: BusParts;
  readonly #pubSub: PubSub;
  readonly #workQueue: WorkQueue;
  readonly #requests: Requests;
  readonly #streams: Streams;
  readonly #sender: Sender;
  readonly #inbox: Inbox;
  readonly #control: Control;
  readonly #pauses: Pauses;
  readonly #answering: StreamParts;
  readonly #lifecycle: Lifecycle;
  readonly #lanes = new Map<string, Lane>();
  readonly #declared: Contract[] = [];

  /** Throws `MISUSE` for a wrong name, limit or policy. */
  constructor(options: BusOptions) {
    const prefix = `${options.random.uuid()}.`;
    this.#parts = makeParts(options, prefix);
    this.service = this.#parts.service;
    this.logger = this.#parts.logger;
    this.#sender = new Sender(this.#parts);
    this.#inbox = new Inbox(this.#parts, prefix);
    this.#control = new Control(this.#parts);
    this.#pauses = new Pauses(this.#parts, () => this.#lanes.values());
    this.#pubSub = new PubSub(this.#sender);
    this.#workQueue = new WorkQueue(this.#sender);
    this.prepared = new PreparedMessages(this.#parts, this.#pubSub, this.#workQueue);
    this.#requests = new Requests(this.#sender, this.#inbox);
    this.#streams = new Streams(this.#sender, this.#inbox);
    const slots = new Slots(this.#parts.limits.streamsOpenMax);
    this.#answering = { sender: this.#sender, control: this.#control, inbox: this.#inbox, slots };
    const components = {
      lanes: this.#lanes,
      declared: this.#declared,
      control: this.#control,
      pauses: this.#pauses,
      inbox: this.#inbox,
      callers: [this.#requests, this.#streams],
    };
    this.#lifecycle = new Lifecycle(
      this.#parts,
      components,
      booleanOption('connectInBackground', options.connectInBackground),
    );
  }

  /** Resolves once the engine is answerable for the message. */
  async publish<T, In>(topic: Topic<T, In>, value: NoInfer<In>, options: PublishOptions = {}): Promise<void> {
    const connecting = this.#use(topic);
    if (connecting !== undefined) await connecting;
    await this.#pubSub.publish(topic, value, options);
  }

  /** Resolves once the engine is answerable for the job. */
  async enqueue<T, In>(queue: Queue<T, In>, job: NoInfer<In>, options: EnqueueOptions = {}): Promise<void> {
    const connecting = this.#use(queue);
    if (connecting !== undefined) await connecting;
    await this.#workQueue.enqueue(queue, job, options);
  }

  /** Resolves with the answer. Rejects with `TIMED_OUT`, `ABORTED`, `REMOTE` (a `RemoteError`), or what a send may reject with. */
  async request<Req, Rep, ReqIn, RepIn>(
    call: Call<Req, Rep, ReqIn, RepIn>,
    value: NoInfer<ReqIn>,
    options: RequestOptions = {},
  ): Promise<Rep> {
    const connecting = this.#use(call, options);
    if (connecting !== undefined) await connecting;
    return await this.#requests.request(call, value, options);
  }

  /** What everybody who answers a call with `everyone` says, until there are enough replies or the time is over. */
  async gather<Req, Rep, ReqIn, RepIn>(
    call: Call<Req, Rep, ReqIn, RepIn>,
    value: NoInfer<ReqIn>,
    options: GatherOptions = {},
  ): Promise<Gathered<Rep>> {
    await this.#use(call, options);
    return await gather(this.#requests, call, value, options);
  }

  /**
   * The answers of a responder, in order, each once. Asks with the first `next`. Leaving a `for await` early stops the
   * responder; who takes the iterator by hand must call `return`.
   */
  requestStream<Req, Item, ReqIn, ItemIn>(
    call: StreamCall<Req, Item, ReqIn, ItemIn>,
    value: NoInfer<ReqIn>,
    options: StreamOptions = {},
  ): AsyncIterableIterator<Item> {
    const connecting = this.#use(call, options);
    connecting?.catch(() => {}); // The first `next` reports it, and may come late or never.
    return this.#streams.read(call, value, options, connecting);
  }

  /**
   * Sends `parts` to one responder, as fast as it takes them, and resolves with its answer; that may come before the last
   * part, and the source is left then. Rejects as `request` does, and with what the source throws.
   */
  async upload<Req, Part, Rep, ReqIn, PartIn, RepIn>(
    call: UploadCall<Req, Part, Rep, ReqIn, PartIn, RepIn>,
    value: NoInfer<ReqIn>,
    parts: Items<NoInfer<PartIn>>,
    options: RequestOptions = {},
  ): Promise<Rep> {
    await this.#use(call, options);
    return await this.#streams.upload(call, value, parts, options);
  }

  /**
   * Says that this process sends to these contracts: their channels are made by `start`; after it, with the first message.
   * Throws `MISUSE` when a name has two meanings.
   */
  declare(contracts: readonly Contract[]): void {
    for (const contract of contracts) this.#parts.channels.claim(contract);
    this.#declared.push(...contracts);
  }

  /** With `batch` in the options the handler gets payloads and messages in lists. */
  subscribe<T, In>(
    topic: Topic<T, In>,
    handler: BatchHandler<NoInfer<T>>,
    options: SubscribeOptions & Batched,
  ): HandlerLane;
  subscribe<T, In>(topic: Topic<T, In>, handler: SubscribeHandler<NoInfer<T>>, options?: SubscribeOptions): HandlerLane;
  subscribe(topic: Topic<unknown>, handler: Handler, options: SubscribeOptions & Partial<Batched> = {}): HandlerLane {
    this.#parts.channels.claim(topic);
    const which = options.broadcast === true ? ' broadcast' : options.group === undefined ? '' : ` ${options.group}`;
    return this.#register(`subscribe ${topic.name}${which}`, 'give one of them a group', () => {
      return this.#pubSub.lane(topic, handler, options);
    });
  }

  /** With `batch` in the options the handler gets jobs and messages in lists. */
  work<T, In>(queue: Queue<T, In>, handler: BatchHandler<NoInfer<T>>, options: WorkOptions & Batched): HandlerLane;
  work<T, In>(queue: Queue<T, In>, handler: WorkHandler<NoInfer<T>>, options?: WorkOptions): HandlerLane;
  work(queue: Queue<unknown>, handler: Handler, options: WorkOptions & Partial<Batched> = {}): HandlerLane {
    this.#parts.channels.claim(queue);
    return this.#register(`work ${queue.name}`, 'raise its concurrency instead', () => {
      return this.#workQueue.lane(queue, handler, options);
    });
  }

  /**
   * Runs `handler` at each of these times, in one process of the service, whichever that is. Restarts lose no time that
   * falls due meanwhile: it comes late, once. A time that comes while the handler still runs is left out. Retried and
   * dead-lettered as a job. Not promised: exactly once; a process that dies in the middle of a run leaves it to another.
   */
  schedule(name: string, when: Recurrence, handler: ScheduleHandler, options: ScheduleOptions = {}): HandlerLane {
    const { clock, channels } = this.#parts;
    const channel = `${this.service}.${channelName(`schedule "${name}"`, name)}.schedule`;
    const schedule = new Schedule(channel, when, handler, this.#workQueue, clock);
    channels.claim(schedule.contract);
    return this.#register(`schedule ${name}`, 'choose another name', () => schedule.lane(options));
  }

  respond<Req, Rep, ReqIn, RepIn>(
    call: Call<Req, Rep, ReqIn, RepIn>,
    handler: RespondHandler<NoInfer<Req>, NoInfer<RepIn>>,
    options: RespondOptions = {},
  ): HandlerLane {
    return this.#answer(call, () => new Responder(this.#sender, this.#control, call, handler, options).lane);
  }

  respondStream<Req, Item, ReqIn, ItemIn>(
    call: StreamCall<Req, Item, ReqIn, ItemIn>,
    handler: StreamHandler<NoInfer<Req>, NoInfer<ItemIn>>,
    options: RespondOptions = {},
  ): HandlerLane {
    return this.#answer(call, () => streamLane(this.#answering, call, handler, options));
  }

  respondUpload<Req, Part, Rep, ReqIn, PartIn, RepIn>(
    call: UploadCall<Req, Part, Rep, ReqIn, PartIn, RepIn>,
    handler: UploadHandler<NoInfer<Req>, NoInfer<Part>, NoInfer<RepIn>>,
    options: RespondOptions = {},
  ): HandlerLane {
    return this.#answer(call, () => uploadLane(this.#answering, call, handler, options));
  }

  /**
   * What a topic or queue holds, from one time or offset to another, in the order of each partition; at most what is there
   * when it begins. In no group, and nothing is acknowledged. Throws `DECODE_FAILED` or `INVALID_PAYLOAD` at a message that
   * the contract cannot read.
   */
  async *history<T, In>(
    of: Topic<T, In> | Queue<T, In>,
    options: HistoryOptions = {},
  ): AsyncGenerator<PastMessage<T>, void, undefined> {
    await this.#use(of);
    yield* pastMessages(this.#parts, of, options);
  }

  /**
   * The newest value of each key of a topic (one with `compact` and `tombstones`), held by this process from `start` on, or
   * soon after when it is asked for later: `await table.ready()`, then `table.get(key)`. Needs `replay`.
   */
  table<T, In>(topic: Topic<T | null, In>, options: TableOptions = {}): Table<T> {
    this.#parts.channels.claim(topic);
    const table = new Table<T>(this.#parts, topic, options);
    this.#register(table.lane.name, 'share one', () => table.lane);
    return table;
  }

  /**
   * The dead letters of a group: `<queue>.workers`, or `<topic>.<service>`, and behind it the subscriber's own group if it
   * has one.
   */
  deadLetters(group: string): DeadLetterBox {
    return new DeadLetterBox(this.#parts, group);
  }

  /**
   * All workers of a queue, or responders of a call, or subscribers of a topic, wherever they run. `name` is for topics:
   * the service, and behind a dot the subscriber's own group if it has one; missing: this service. Throws `MISUSE`.
   */
  group(contract: Contract, name?: string): HandlerGroup {
    return new HandlerGroup(this.#parts, this.#inbox, contract, name);
  }

  /**
   * The engine's client, for what the bus does not offer: `bus.native(KafkaClient)`; leave it open. Throws `CLOSED` before `start`, `UNSUPPORTED` in memory, `MISUSE` when it is no such client.
   */
  native(): unknown;
  native<T>(type: ClassOf<T>): T;
  native(type?: ClassOf<unknown>): unknown {
    const { state } = this.#lifecycle;
    if (state === 'new' || state === 'closed') throw this.#lifecycle.notRunning('native');
    return nativeOf(this.#parts.engine, type);
  }

  /** A handler of this process by its name in `health()`, such as `work email.send`; undefined when there is none. */
  lane(name: string): HandlerLane | undefined {
    return this.#lanes.get(name) ?? [...this.#lanes.values()].find((lane) => lane.name === name);
  }

  /**
   * Connects, creates the missing channels, and resolves when every handler is consuming. Rejects with the first error.
   * With `connectInBackground` it resolves immediately; `health()` reports the progress.
   */
  start(): Promise<void> {
    return this.#lifecycle.start();
  }

  /** For framework integrations: starts and stops the handlers separately from the connection. */
  get handlerControl(): HandlerControl {
    return this.#lifecycle;
  }

  /** Stops fetching, lets what runs finish (at most `deadlineMs`), acknowledges, leaves, closes. Handlers may still send. */
  drain(deadlineMs: number): Promise<void> {
    return this.#lifecycle.close(deadlineMs);
  }

  /** The same without waiting for handlers: what they did not finish is delivered again to somebody else. */
  close(): Promise<void> {
    return this.drain(0);
  }

  health(): BusHealth {
    const openStreams = this.#streams.open + this.#answering.slots.taken;
    const counts = { pendingRequests: this.#requests.pending, openStreams, lateReplies: this.#inbox.late };
    const { state, reason } = this.#lifecycle;
    const own = [this.#control, this.#pauses, this.#parts.delays];
    const health = healthOf(state, [...this.#lanes.values()], own, this.#inbox, counts, this.prepared.stalled);
    return reason === undefined ? health : { ...health, reason };
  }

  /** What this process handles, has declared, or has sent to so far; the ticks of its schedules too. */
  get contracts(): readonly Contract[] {
    return this.#parts.channels.contracts;
  }

  /** Counts and durations since the start of this process: what metrics are made of. */
  figures(): BusFigures {
    const { service } = this;
    const handlers = [...this.#lanes.values()].map((lane) => lane.figures());
    return { service, engine: this.#parts.engine.name, health: this.health(), sends: this.#sender.figures, handlers };
  }

  #use(contract: Contract, options?: RequestOptions): Promise<void> | undefined {
    if (options !== undefined) checkRequestOptions(contract.name, options);
    this.#parts.channels.claim(contract);
    return this.#lifecycle.beforeSend(contract, options);
  }

  #answer(call: Contract, make: () => Lane): HandlerLane {
    this.#parts.channels.claim(call);
    return this.#register(`respond ${call.name}`, 'a call has one responder in a service', make);
  }

  #register(name: string, advice: string, make: () => Lane): HandlerLane {
    if (this.#lanes.has(name)) {
      throw new TrunklineError('MISUSE', `${name}: registered twice in the service ${this.service}; ${advice}`);
    }
    const { state } = this.#lifecycle;
    if (state !== 'new' && state !== 'running' && state !== 'starting') throw this.#lifecycle.notRunning(name);
    const lane = make();
    this.#lanes.set(name, lane);
    // Subscribers of one topic would share a name in health, so they take their registered names, which include the group.
    const namesakes = [...this.#lanes].filter(([, other]) => other.spec.name === lane.spec.name);
    if (namesakes.length > 1) for (const [registered, other] of namesakes) other.name = registered;
    lane.onClose(() => this.#lanes.delete(name));
    this.#lifecycle.add(lane);
    return lane;
  }
}
