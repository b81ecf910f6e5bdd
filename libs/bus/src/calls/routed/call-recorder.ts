import { type DecodedMessage, decodeMessage, hasOwnBuffer } from '@trunkline/call-router';
import { EMPTY_BYTES, type Timer, isFirstWithin, soon, utf8 } from '@trunkline/kernel';
import type { BusContext } from '../../core/context.js';
import type { OutgoingMessage } from '../../core/engine.js';
import { TrunklineError } from '../../core/errors/error.js';
import { HEADER } from '../../core/messages/headers.js';
import type { CallRecord } from '../../core/options/call-record.js';
import { RECORD_HEADER } from '../record-policy.js';
import { CopyBudget } from './copy-budget.js';

/**
 * How long copies of requests and replies are collected before they are written. Many copies then share one write, so
 * that recording barely slows the calls.
 */
const LINGER_MS = 100;
/** The most copies in one write. Encoding a larger batch would delay the calls in flight. */
const BATCH_MESSAGES_MAX = 250;
const BATCH_BYTES_MAX = 512 * 1024;
/** New copies are dropped while the engine has yet to acknowledge this many bytes of earlier ones. */
const UNACKNOWLEDGED_BYTES_MAX = 16 * 1024 * 1024;
const MESSAGE_OVERHEAD_BYTES = 256;
const WARNING_INTERVAL_MS = 300_000;
const EXPIRED = utf8('0');
const DEFAULT_BYTES_PER_SECOND = 1024 * 1024;
/**
 * The rate limit for copies with `record: 'headers'`. They are so small that the limit in bytes alone would admit
 * thousands a second, and the topic of a Nest message pattern keeps them for a week.
 */
const HEADER_COPIES_PER_SECOND = 250;
/**
 * The headers that a copy keeps with `record: 'headers'`. Others are left out because they can reveal application data,
 * such as an error's text and body, trace baggage, or the reference to an offloaded payload.
 */
const METADATA: ReadonlySet<string> = new Set([
  HEADER.correlationId,
  HEADER.replyTo,
  HEADER.rootId,
  HEADER.causeId,
  HEADER.frame,
  HEADER.errorCode,
  HEADER.errorStatus,
  HEADER.traceParent,
  HEADER.traceState,
]);

/** A copy of a request or reply that waits to be written to a channel. */
export interface PendingCopy {
  readonly channel: string;
  /** The message in its encoded form. The original payload is not kept, because the application may reuse its bytes. */
  readonly body: Uint8Array;
  readonly hasPayload: boolean;
  readonly sentAtMs: number;
  /**
   * Whether the copy still has to be written. The recorder clears this when it writes the copy, and the caller clears
   * it to withdraw the copy.
   */
  isDue: boolean;
}

/**
 * Writes copies of routed requests to their call's channel, and of replies to the caller's inbox, for `history` and the
 * console. No call waits for a copy or depends on it.
 */
export class CallRecorder {
  #waiting: PendingCopy[] = [];
  #waitingBytes = 0;
  #unacknowledgedBytes = 0;
  #timer: Timer | undefined;
  #hasReportedBudget = false;
  readonly #budget: CopyBudget;
  readonly #headersBudget: CopyBudget;
  /**
   * Whether copies are written as soon as a request is answered, and without a budget. That is so on the memory engine,
   * where a write costs nothing, and where a test with virtual time may never fire the timer.
   */
  readonly #isImmediate: boolean;

  constructor(private readonly deps: Pick<BusContext, 'engine' | 'clock' | 'logger'>) {
    const { durable, multiProcess } = deps.engine.capabilities;
    this.#budget = new CopyBudget(deps.clock, () => this.#bytesPerSecond);
    this.#headersBudget = new CopyBudget(deps.clock, () => HEADER_COPIES_PER_SECOND * MESSAGE_OVERHEAD_BYTES, 1_000);
    this.#isImmediate = durable !== true && multiProcess !== true;
  }

  /**
   * Reserves recording budget for one copy of a request or reply. If this returns false, the message must not be passed
   * to `add`.
   */
  reserve(call: string, bytes: number, record: CallRecord): boolean {
    if (record === false) return false;
    if (this.#isImmediate) return true;
    const isReserved =
      record === 'payloads'
        ? this.#budget.take(call, bytes)
        : this.#headersBudget.take(call, MESSAGE_OVERHEAD_BYTES) && this.#budget.take(call, MESSAGE_OVERHEAD_BYTES);
    if (!isReserved) this.#reportBudget();
    return isReserved;
  }

  /** Returns the budget of a copy that was never added, or was withdrawn. */
  release(bytes: number, record: CallRecord): void {
    if (record === 'payloads') return this.#budget.refund(bytes);
    this.#headersBudget.refund(MESSAGE_OVERHEAD_BYTES);
    this.#budget.refund(MESSAGE_OVERHEAD_BYTES);
  }

  /** Copies what it needs of a large message, whose buffer may be freed before the copy is written. */
  add(channel: string, message: Uint8Array, record: CallRecord): PendingCopy {
    const { clock } = this.deps;
    const hasPayload = record === 'payloads';
    const body = hasOwnBuffer(message) ? recordedPart(message, hasPayload) : message;
    const copy = { channel, body, hasPayload, sentAtMs: clock.nowMs(), isDue: true };
    this.#waitingBytes += MESSAGE_OVERHEAD_BYTES + body.byteLength;
    const isFull = this.#waiting.push(copy) >= BATCH_MESSAGES_MAX || this.#waitingBytes >= BATCH_BYTES_MAX;
    if (isFull) soon(this.#flushIfFull);
    this.#timer ??= clock.after(LINGER_MS, this.flush);
    return copy;
  }

  /**
   * Call this when a responder has sent a reply, or a caller has received one. On the memory engine, it writes the
   * recorded copies of requests and replies to their channels now, because a test may never fire the timer for that.
   */
  answered(): void {
    if (this.#isImmediate) this.flush();
  }

  readonly flush = (): void => {
    this.#timer?.cancel();
    this.#timer = undefined;
    const [waiting, bytes] = [this.#waiting, this.#waitingBytes];
    [this.#waiting, this.#waitingBytes] = [[], 0];
    const copies = recordsOf(waiting);
    if (copies.length === 0) return;
    if (this.#unacknowledgedBytes >= UNACKNOWLEDGED_BYTES_MAX) return this.#warn('the engine is not keeping up');
    void this.#write(copies, bytes);
  };

  readonly #flushIfFull = (): void => {
    if (this.#waiting.length >= BATCH_MESSAGES_MAX || this.#waitingBytes >= BATCH_BYTES_MAX) this.flush();
  };

  get #bytesPerSecond(): number {
    return this.deps.engine.capabilities.calls?.copyBytesPerSecond ?? DEFAULT_BYTES_PER_SECOND;
  }

  #reportBudget(): void {
    if (this.#hasReportedBudget) return;
    this.#hasReportedBudget = true;
    this.deps.logger.info('history omits the requests and replies that exceed its budget; the calls are not affected', {
      bytesPerSecond: this.#bytesPerSecond,
      headerCopiesPerSecond: HEADER_COPIES_PER_SECOND,
    });
  }

  async #write(copies: readonly OutgoingMessage[], bytes: number): Promise<void> {
    this.#unacknowledgedBytes += bytes;
    try {
      await this.deps.engine.publish(copies);
    } catch (reason) {
      const error = TrunklineError.from(reason, 'ENGINE_UNAVAILABLE');
      if (!error.retriable && error.code !== 'CLOSED') this.#warn(error.message); // The engine reports an outage itself.
    } finally {
      this.#unacknowledgedBytes -= bytes;
    }
  }

  #warn(error: string): void {
    if (!isFirstWithin(this, this.deps.clock, WARNING_INTERVAL_MS)) return;
    this.deps.logger.warn('some requests or replies are missing from history; the calls are not affected', { error });
  }
}

function recordedPart(body: Uint8Array, hasPayload: boolean): Uint8Array {
  return body.slice(0, body.byteLength - (hasPayload ? 0 : decodeMessage(body, METADATA)!.value.byteLength));
}

function recordsOf(waiting: readonly PendingCopy[]): OutgoingMessage[] {
  const records: OutgoingMessage[] = [];
  let time = { atMs: -1, bytes: EMPTY_BYTES };
  for (const copy of waiting) {
    if (!copy.isDue) continue;
    copy.isDue = false;
    if (copy.sentAtMs !== time.atMs) time = { atMs: copy.sentAtMs, bytes: utf8(String(Math.floor(copy.sentAtMs))) };
    const { key, value, headers } = contentOf(copy);
    headers.set(HEADER.recorded, headers.get(HEADER.replyTo) ?? EMPTY_BYTES).set(HEADER.sentAt, time.bytes);
    // A responder that reads the channel must not run a copy. One that does not know `tl-recorded` skips it as expired.
    if (headers.delete(HEADER.replyTo)) headers.set(HEADER.deadline, EXPIRED);
    const record = { channel: copy.channel, value, headers, isBestEffort: true };
    records.push(key === null ? record : { ...record, key });
  }
  return records;
}

function contentOf({ body, hasPayload }: PendingCopy): Omit<DecodedMessage, 'attempt'> {
  if (hasPayload) return decodeMessage(body)!;
  const { headers } = decodeMessage(body, METADATA)!;
  return { key: null, value: EMPTY_BYTES, headers: headers.set(HEADER.record, RECORD_HEADER.headers) };
}
