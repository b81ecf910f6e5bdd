import { type Placed, fromUtf8 } from '@trunkline/kernel';
import { withCurrentNames } from '../../compat/aliases/renamed-fields.js';
import type { Delivery, MessageHeaders } from '../engine.js';
import type { TrunklineError } from '../errors/error.js';
import { nameInHeaders } from '../jobs/job-names.js';
import { notTracked } from '../options/tracking-options.js';
import { HEADER, idHeader } from './headers.js';
import { rootIdOf } from './message-ids.js';

/** Code cannot learn of an abort without one of these, or `onabort`, whose setter calls `addEventListener`. */
const SIGNAL_MEMBERS = ['aborted', 'reason', 'throwIfAborted', 'addEventListener'] as const;

/** The metadata that a handler receives with a payload. */
export interface Message {
  readonly channel: string;
  readonly partition: number;
  readonly offset: number;
  /** The key as a string, or null if there is none. */
  readonly key: string | null;
  readonly keyBytes: Uint8Array | null;
  /** The `ce_id` header, or else `tl-correlation-id`, or else `channel/partition/offset`. Untrusted. */
  readonly id: string;
  /** The id of the message that started this one's flow, or its own if it has no cause. The bus always sets it. Untrusted. */
  readonly rootId?: string;
  /** The id of the message whose handler sent this one, if any. Untrusted. */
  readonly causeId?: string | undefined;
  /**
   * 1 for the first delivery. It can exceed `retry.attempts`, because `RetryLater` and interrupted runs raise it too.
   * After a crash it restarts at 1 on engines that do not store it.
   */
  readonly attempt: number;
  /**
   * For a leased job: a safe integer that rises with every lease of the job's key. Store it with each write to your own
   * database, and reject writes with a lower one. Undefined where the engine cannot issue one.
   */
  readonly fencingToken?: number | undefined;
  /** The name of a job's kind, if it has one. */
  readonly kind?: string | undefined;
  /** The `tenant` of a job, if it has one. */
  readonly tenant?: string | undefined;
  /** The `set` of a job, if it has one. */
  readonly set?: string | undefined;
  /** When the message was written, in milliseconds since the epoch. */
  readonly timestampMs: number;
  /** The raw headers. They are untrusted, and bounded in number and size. */
  readonly headers: MessageHeaders;
  /** A header as a string, or undefined if it is absent. */
  header(name: string): string | undefined;
  /**
   * Aborted when a request is cancelled or reaches its deadline, when a graceful shutdown reaches its deadline, or when
   * the lease or partition of a job or event is lost. After such an abort, a run that has read this property is repeated
   * even if it returns, because it may have stopped early. A run that returns without having read it succeeds.
   */
  readonly signal: AbortSignal;
  /** The undecoded value. */
  readonly raw: Uint8Array | null;
}

/** The message of an upload. */
export interface UploadMessage<Part> extends Message {
  /**
   * The uploaded parts, in order. Iterate once, at any pace: the caller waits. The iteration ends after the last part.
   * It throws if the caller cancelled, crashed or failed, in which case the parts read so far are incomplete.
   */
  readonly parts: AsyncIterable<Part>;
}

/** A header as a string, or undefined if it is absent. */
export function headerText(headers: MessageHeaders, name: string): string | undefined {
  const found = headers.get(name);
  return found === undefined ? undefined : fromUtf8(found);
}

/** What a message's earlier deliveries have left. Any engine or wrapper may report it under the deprecated names. */
export function historyOf(delivery: Delivery): Pick<Delivery, 'crashes' | 'localState'> {
  return delivery.deaths === undefined && delivery.memory === undefined ? delivery : withCurrentNames(delivery);
}

export function crashCount(delivery: Delivery): number {
  return historyOf(delivery).crashes ?? 0;
}

/** Like `message.signal.aborted`, without creating the signal. */
export function isAborted(message: Message): boolean {
  return message instanceof DeliveredMessage ? message.isAborted : message.signal.aborted;
}

/** Whether a run must not count as a success, even if its handler returns. */
export function isCutShort(message: Message): boolean {
  return message instanceof DeliveredMessage ? message.isCutShort : message.signal.aborted;
}

/** Like `message.signal.reason`, without counting as a read of the signal. */
export function abortReason(message: Message): unknown {
  return message instanceof DeliveredMessage ? message.abortReason : message.signal.reason;
}

/** Compares bytes with an ASCII string without decoding them. */
export function equalsAscii(bytes: Uint8Array, text: string): boolean {
  if (bytes.byteLength !== text.length) return false;
  for (let at = 0; at < text.length; at++) if (bytes[at] !== text.charCodeAt(at)) return false;
  return true;
}

/** The attempt at a tracked job that a message belongs to. */
export interface RunningJob {
  readonly id: string;
  /** The handler's return value. */
  result: unknown;
  progress(value: unknown): Promise<void>;
  readonly checkpoint: unknown;
  saveCheckpoint(checkpoint: unknown): Promise<void>;
  emit(item: unknown): Promise<void>;
}

/** A delivery as its handler sees it. The key string and the signal are created lazily. */
export class DeliveredMessage implements Message, Placed {
  /** For uploads only; see {@link UploadMessage}. */
  parts: AsyncIterable<unknown> | undefined;
  place: number | undefined;
  /** The `drainMs` of its handler, if that has one. */
  drainMs: number | undefined;
  /** A shutdown has stopped waiting for it. Its signal may have been aborted earlier, for another reason. */
  isPastDrain = false;
  #job: RunningJob | undefined;
  #key: string | null | undefined;
  #headers: MessageHeaders | undefined;
  #controller: AbortController | undefined;
  #signal: AbortSignal | undefined;
  #aborted: TrunklineError | undefined;
  #signalUse: SignalUse | undefined;
  /** For a copy: the message that the consumer tracks. */
  #original: DeliveredMessage | undefined;
  #mustFail = false;
  #isAbandoned = false;

  constructor(readonly delivery: Delivery) {}

  get channel(): string {
    return this.delivery.channel;
  }

  get partition(): number {
    return this.delivery.partition;
  }

  get offset(): number {
    return this.delivery.offset;
  }

  get key(): string | null {
    this.#key ??= this.delivery.key === null ? null : fromUtf8(this.delivery.key);
    return this.#key;
  }

  get keyBytes(): Uint8Array | null {
    return this.delivery.key;
  }

  get id(): string {
    const { channel, partition, offset } = this.delivery;
    return this.header('ce_id') ?? this.header('tl-correlation-id') ?? `${channel}/${partition}/${offset}`;
  }

  get rootId(): string {
    return fromUtf8(rootIdOf(this.delivery));
  }

  get causeId(): string | undefined {
    const id = idHeader(this.delivery.headers, HEADER.causeId);
    return id === undefined ? undefined : fromUtf8(id);
  }

  get attempt(): number {
    return this.delivery.attempt;
  }

  get fencingToken(): number | undefined {
    return this.delivery.fencingToken;
  }

  get kind(): string | undefined {
    return nameInHeaders(this.delivery.headers, 'kind');
  }

  get tenant(): string | undefined {
    return nameInHeaders(this.delivery.headers, 'tenant');
  }

  get set(): string | undefined {
    return nameInHeaders(this.delivery.headers, 'set');
  }

  get timestampMs(): number {
    return this.delivery.timestampMs;
  }

  /** A real Map on every engine, so that it can be logged, compared and cloned. */
  get headers(): MessageHeaders {
    const { headers } = this.delivery;
    return (this.#headers ??= headers instanceof Map ? headers : new Map(headers));
  }

  header(name: string): string | undefined {
    return headerText(this.delivery.headers, name);
  }

  get raw(): Uint8Array | null {
    return this.delivery.value;
  }

  get signal(): AbortSignal {
    this.signalUse.wasRead = true;
    return this.unreadSignal;
  }

  /** Shared with its copies. */
  get signalUse(): SignalUse {
    return (this.#signalUse ??= new SignalUse());
  }

  /** The signal, for the bus's own code. Use it within `signalUse.unrecorded`. */
  get unreadSignal(): AbortSignal {
    if (this.#signal === undefined) {
      this.#controller = new AbortController();
      this.#signal = this.#controller.signal;
      if (this.#aborted !== undefined) this.#controller.abort(this.#aborted);
    }
    return this.#signal;
  }

  /** Set for the jobs of a tracked queue. */
  get job(): RunningJob | undefined {
    return this.#job;
  }

  set job(job: RunningJob | undefined) {
    this.#job = job;
  }

  get jobId(): string | undefined {
    return this.#job?.id;
  }

  /** A getter, so that handlers can destructure it. */
  get progress(): RunningJob['progress'] {
    return async (value) => {
      if (this.#job !== undefined) return await this.#job.progress(value);
      throw notTracked(this.channel, 'message.progress');
    };
  }

  get checkpoint(): unknown {
    return this.#job?.checkpoint;
  }

  get saveCheckpoint(): (checkpoint: unknown) => Promise<void> {
    return (checkpoint) => this.#job?.saveCheckpoint(checkpoint) ?? this.#unavailable('message.saveCheckpoint');
  }

  get emit(): (item: unknown) => Promise<void> {
    return (item) => this.#job?.emit(item) ?? this.#unavailable('message.emit');
  }

  /** Why it was first aborted, interrupted or abandoned. Undefined for a copy. */
  get aborted(): TrunklineError | undefined {
    return this.#aborted;
  }

  /** Like `signal.aborted`, without creating the signal. */
  get isAborted(): boolean {
    return this.abortReason !== undefined;
  }

  get abortReason(): unknown {
    return this.#aborted ?? (this.#signal && this.signalUse.unrecorded((): unknown => this.#signal?.reason));
  }

  /** Whether its signal is aborted, unless by an interruption that the run cannot have noticed. */
  get isCutShort(): boolean {
    const reason = this.abortReason;
    if (reason === undefined) return false;
    const original = this.#original ?? this;
    return reason !== original.#aborted || original.#mustFail || this.#signalUse?.wasRead === true;
  }

  get isAbandoned(): boolean {
    return this.#isAbandoned;
  }

  /** Aborts the signal. The run cannot succeed. */
  abort(reason: TrunklineError): void {
    this.#mustFail = true;
    this.interrupt(reason);
  }

  /** Aborts the signal. A run that has started and never reads it can still succeed. */
  interrupt(reason: TrunklineError): void {
    this.#aborted ??= reason;
    // Node may read the signal to pass the abort on. A listener was counted when it was added.
    this.signalUse.unrecorded(() => this.#controller?.abort(reason));
  }

  /**
   * Interrupts a run whose message has gone back to the engine. Its success can still spare a repeat, through
   * `idempotent` or a state log, unless it depends on a transaction.
   */
  abandon(reason: TrunklineError): void {
    this.#isAbandoned = true;
    if (this.delivery.transaction === undefined) this.interrupt(reason);
    else this.abort(reason);
  }

  /** A copy of this message with another signal. */
  withSignal(signal: AbortSignal): DeliveredMessage {
    const copy = new DeliveredMessage(this.delivery);
    copy.#signal = signal;
    copy.#signalUse = this.signalUse;
    copy.#original = this.#original ?? this;
    copy.parts = this.parts;
    copy.#job = this.#job;
    return copy;
  }

  #unavailable(feature: string): Promise<never> {
    return Promise.reject(notTracked(this.channel, feature));
  }
}

/** Records whether application code has read the signal of one run. A run that has not cannot have stopped early for it. */
class SignalUse {
  wasRead = false;

  /** Runs the bus's own code, whose reads do not count. */
  unrecorded<T>(read: () => T): T {
    const { wasRead } = this;
    try {
      return read();
    } finally {
      this.wasRead = wasRead;
    }
  }

  /** Makes a signal count as read when it is used. An interceptor also obtains one just by spreading its exchange. */
  watch(signal: AbortSignal): AbortSignal {
    if (Object.hasOwn(signal, 'aborted')) return signal;
    for (const name of SIGNAL_MEMBERS) {
      const get = (): unknown => {
        this.wasRead = true;
        return Reflect.get(AbortSignal.prototype, name, signal);
      };
      Object.defineProperty(signal, name, { get, configurable: true });
    }
    return signal;
  }
}
