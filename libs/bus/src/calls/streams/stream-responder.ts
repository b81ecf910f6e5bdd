import { respondersGroup } from '@trunkline/kernel';
import {
  type AcceptedRequest,
  acceptRequest,
  refusedRepeat,
  reportRepeat,
  watchCancellation,
} from '../accepted-request.js';
import type { AnyCall } from '../record-policy.js';
import type { ResponderDependencies } from '../responder.js';
import { UnacknowledgedReplies } from '../unacknowledged-replies.js';
import { HandlerConsumer } from '../../pipeline/consume/handler-consumer.js';
import { HandlerObserver } from '../../pipeline/consume/delivery/handler-observer.js';
import { HandlerTimeout } from '../../pipeline/consume/delivery/handler-timeout.js';
import { type Handle, type Handler, withInterceptors } from '../../pipeline/consume/delivery/intercepted-handler.js';
import { channelsOf } from '../../core/channels.js';
import type { StreamCall, UploadCall } from '../../core/contracts/contract.js';
import type { Delivery } from '../../core/engine.js';
import { untilSlotIsFree } from '../../core/messages/early-responses.js';
import type { RespondOptions, StreamHandler, UploadHandler } from '../../core/options/handler-options.js';
import type { Semaphore } from './semaphore.js';
import { StreamLimit } from './stream-limit.js';
import { type OnFirstFrame, type StreamResponseDependencies, StreamResponse } from './stream-response.js';
import { UploadResponse } from './upload-response.js';

interface StreamResponderDependencies extends ResponderDependencies, StreamResponseDependencies {
  readonly streamSlots: Semaphore;
}

/** Responds to one request. */
type Respond = (
  consumer: HandlerConsumer,
  handle: Handle,
  request: AcceptedRequest,
  onFirstFrame: OnFirstFrame,
) => Promise<void>;

/** Creates the consumer of a streaming call. */
export function createStreamConsumer<Req, Item, ReqIn, ItemIn>(
  deps: StreamResponderDependencies,
  call: StreamCall<Req, Item, ReqIn, ItemIn>,
  handler: StreamHandler<Req, ItemIn>,
  options: RespondOptions,
): HandlerConsumer {
  const respond: Respond = (consumer, handle, request, onFirstFrame) =>
    new StreamResponse(deps, call, handle, request, onFirstFrame, consumer).run();
  return new StreamResponder(deps, call, 'respondStream', handler, options, respond).consumer;
}

/** Creates the consumer of an upload call. */
export function createUploadConsumer<Req, Part, Rep, ReqIn, PartIn, RepIn>(
  deps: StreamResponderDependencies,
  call: UploadCall<Req, Part, Rep, ReqIn, PartIn, RepIn>,
  handler: UploadHandler<Req, Part, RepIn>,
  options: RespondOptions,
): HandlerConsumer {
  const respond: Respond = (consumer, handle, request, onFirstFrame) =>
    new UploadResponse(deps, call, handle, request, onFirstFrame, consumer).run();
  return new StreamResponder(deps, call, 'respondUpload', handler, options, respond).consumer;
}

/**
 * The responder's side of streams and uploads. A request is acknowledged once the first frame is written. No other
 * responder could resume in the middle, so the caller gets an error if this one crashes.
 */
class StreamResponder {
  readonly consumer: HandlerConsumer;
  readonly #handle: Handle;
  readonly #timeout: HandlerTimeout | undefined;
  readonly #limit: StreamLimit;
  readonly #running = new Set<Promise<void>>();
  readonly #unacknowledged = new UnacknowledgedReplies();

  constructor(
    private readonly deps: StreamResponderDependencies,
    readonly call: AnyCall,
    private readonly kind: 'respondStream' | 'respondUpload',
    handler: Handler,
    options: RespondOptions,
    readonly respond: Respond,
  ) {
    deps.routes.records.check(call);
    const interceptors = [...this.deps.interceptors, ...(options.interceptors ?? [])];
    const group = respondersGroup(call.name);
    const by = { kind, channel: call.name, group };
    const observer = new HandlerObserver(deps, by);
    this.#handle = withInterceptors(by, interceptors, handler);
    this.#limit = new StreamLimit(deps.streamSlots, options.concurrency);
    this.consumer = new HandlerConsumer(
      this.deps,
      {
        name: `${kind} ${call.name}`,
        channel: call.name,
        observer,
        mode: { kind: 'group', group },
        order: 'none',
        concurrency: options.concurrency ?? this.deps.limits.concurrency,
        from: 'earliest',
        route: (subscription, deliver) => deps.routes.subscription(subscription, deliver, this.#limit),
        isExclusive: call.partitions === 1,
        finishing: this.#unacknowledged,
        channels: channelsOf(call),
        control: [call.name],
        prepare: () => deps.inbox.open(),
      },
      (delivery) => this.#deliver(delivery),
      () => this.#settle(),
    );
    this.#timeout = HandlerTimeout.of(this.consumer.name, options.timeoutMs, deps.clock, observer);
    this.consumer.report.watch('problem', this.#timeout?.problem);
  }

  async #deliver(delivery: Delivery): Promise<void> {
    const request = acceptRequest(this.deps, this.consumer, this.call.name, delivery);
    if (request === undefined) return;
    const watching = watchCancellation(this.deps, this.consumer, request);
    const release = await this.#limit.acquire(request.message);
    if (release === undefined) {
      watching.end();
      if (request.message.aborted?.code === 'CLOSED') throw request.message.aborted; // Another responder can start it.
      this.consumer.report.counters.expired += 1;
      return;
    }
    await new Promise<void>((resolve, reject) => {
      const onOpened = (): void => {
        watching.ignoreDeadline();
        resolve();
      };
      const onFirstFrame: OnFirstFrame = (frame, sent) => {
        if (this.#unacknowledged.admits(frame)) this.#unacknowledged.add(sent);
        sent.then(onOpened, () => {}); // `run` reports a failure.
      };
      const running = this.#run(request, onFirstFrame)
        .then(resolve, reject)
        .then(() => untilSlotIsFree(request.message))
        .finally(() => {
          release();
          watching.end();
          this.#running.delete(running);
        });
      this.#running.add(running);
    });
  }

  async #run(request: AcceptedRequest, onFirstFrame: OnFirstFrame): Promise<void> {
    const refusal = refusedRepeat(this.call, request.message.delivery);
    if (refusal === undefined) reportRepeat(this.deps, this.consumer, this.kind, request.message);
    const handle: Handle = refusal === undefined ? this.#handle : () => Promise.reject(refusal);
    const endTimeout = this.#timeout?.start(request.message, (error) => {
      request.message.abort(error);
      this.consumer.spec.observer?.failed(request.message, error);
    });
    try {
      const moving = this.deps.inbox.open(); // The caller's frames must reach an inbox partition that is not cut off.
      if (moving !== undefined) await moving;
      await this.respond(this.consumer, handle, request, onFirstFrame);
    } finally {
      endTimeout?.();
    }
    if (request.message.aborted === undefined) this.consumer.report.counters.handled += 1;
    else this.consumer.report.counters.expired += 1;
  }

  /** Resolves when every open stream has ended. Aborted streams end immediately. */
  async #settle(): Promise<void> {
    await Promise.all(this.#running);
  }
}
