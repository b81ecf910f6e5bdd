import { shownNumber } from '@trunkline/kernel';
import type { CallDeadline } from '../call-deadline.js';
import { type AwaitingResponse, ResponderMonitor } from '../responder-monitor.js';
import { StreamedReply, streamOfReplies } from '../streamed-reply.js';
import type { Call, StreamCall, UploadCall } from '../../core/contracts/contract.js';
import type { Delivery } from '../../core/engine.js';
import { TrunklineError } from '../../core/errors/error.js';
import type { Items } from '../../core/iterators.js';
import type { RequestOptions, StreamOptions } from '../../core/options/send-options.js';
import { IdleWaiter } from '../../core/waiting.js';
import { CREDIT_MAX } from './stream-frames.js';
import { type StreamCallerDependencies, type StreamEvents, StreamReader } from './stream-reader.js';
import { Upload } from './upload.js';

/** A stream or upload that this process started. */
interface OpenStream {
  fail(error: TrunklineError): void;
}

interface AwaitingStream extends AwaitingResponse {
  readonly reader: OpenStream;
}

/** The caller's side of all streams and uploads of this process. */
export class Streams {
  readonly #open = new Set<OpenStream>();
  /** Those whose request was published, and for which no responder has sent a frame yet. */
  readonly #awaitingResponse = new Map<OpenStream, AwaitingStream>();
  readonly #monitor: ResponderMonitor<AwaitingStream>;
  readonly #empty = new IdleWaiter(() => this.#open.size === 0);

  constructor(private readonly deps: StreamCallerDependencies) {
    const waiting = (): Iterable<AwaitingStream> => this.#awaitingResponse.values();
    this.#monitor = new ResponderMonitor(this.deps, waiting, ({ reader }, error) => reader.fail(error));
  }

  get open(): number {
    return this.#open.size;
  }

  read<Req, Item, ReqIn, ItemIn>(
    call: StreamCall<Req, Item, ReqIn, ItemIn>,
    value: ReqIn,
    options: StreamOptions,
    { timeoutMs, connecting }: CallDeadline,
  ): AsyncIterableIterator<Item> {
    const { limits } = this.deps;
    const creditItems = options.creditItems ?? limits.streamCreditItems;
    if (!Number.isInteger(creditItems) || creditItems < 1 || creditItems > CREDIT_MAX) {
      throw new TrunklineError(
        'MISUSE',
        `${call.name}: creditItems must be an integer from 1 to ${CREDIT_MAX}, got ${shownNumber(creditItems)}`,
      );
    }
    const reader: StreamReader<Req, Item, ReqIn, ItemIn> = new StreamReader(
      this.deps,
      call,
      { options, timeoutMs, creditItems, connecting },
      this.#events(call.name, () => reader),
    );
    reader.build(value);
    return reader;
  }

  /** Reads the stream with which a responder has begun to respond to a request. */
  adopt(call: Call<unknown, unknown, never, never>, first: Delivery, options: RequestOptions): StreamedReply {
    const timeoutMs = options.timeoutMs ?? call.timeoutMs;
    const creditItems = this.deps.limits.streamCreditItems;
    const reader: StreamReader<unknown, unknown, never, never> = new StreamReader(
      this.deps,
      streamOfReplies(call),
      { options, timeoutMs, creditItems, connecting: undefined, first },
      this.#events(call.name, () => reader),
    );
    return new StreamedReply(reader);
  }

  /** Sends parts until they end or the responder replies. */
  async upload<Req, Part, Rep, ReqIn, PartIn, RepIn>(
    call: UploadCall<Req, Part, Rep, ReqIn, PartIn, RepIn>,
    value: ReqIn,
    parts: Items<PartIn>,
    options: RequestOptions,
    deadline: CallDeadline,
  ): Promise<Rep> {
    const spec = { value, parts, options, deadline };
    const events = this.#events(call.name, () => upload);
    const upload: Upload<Req, Part, Rep, ReqIn, PartIn, RepIn> = new Upload(this.deps, call, spec, events);
    return await upload.run();
  }

  /** Resolves when nothing is open. */
  idle(): Promise<void> {
    return this.#empty.wait();
  }

  /** Fails every open stream and upload. */
  close(): void {
    this.#monitor.close();
    this.failPending();
  }

  failPending(): void {
    for (const reader of this.#open)
      reader.fail(new TrunklineError('CLOSED', 'the bus was closed while a stream was open'));
  }

  #events(call: string, stream: () => OpenStream): StreamEvents {
    return {
      opening: () => this.#opening(call, stream()),
      published: (id) => this.#published(call, id, stream()),
      responded: () => this.#awaitingResponse.delete(stream()),
      closed: () => {
        this.#awaitingResponse.delete(stream());
        this.#open.delete(stream());
        this.#empty.changed();
      },
    };
  }

  #opening(call: string, reader: OpenStream): void {
    const { maxOpenStreams } = this.deps.limits;
    if (this.#open.size >= maxOpenStreams) {
      throw new TrunklineError('OVERLOADED', `${call}: ${maxOpenStreams} streams are open (limits.maxOpenStreams)`);
    }
    this.#open.add(reader);
  }

  #published(call: string, id: string, reader: OpenStream): void {
    this.#awaitingResponse.set(reader, {
      call,
      id,
      startedMs: this.deps.clock.monotonicMs(),
      isBroadcast: false,
      reader,
    });
    this.#monitor.watch(call);
  }
}
