import { type DecodedMessage, decodeMessage } from '@trunkline/calls';
import { EMPTY_BYTES, type Timer, soon, utf8 } from '@trunkline/kernel';
import type { BusContext } from '../../core/context.js';
import type { OutgoingMessage } from '../../core/engine.js';
import { TrunklineError } from '../../core/errors/error.js';
import { HEADER } from '../../core/messages/headers.js';
import type { CallRecord } from '../../core/options/call-record.js';
import { RECORD_HEADER } from '../record-policy.js';
import { CopyBudget } from './copy-budget.js';

/** Many copies share one write, so that recording takes little from the calls. */
const LINGER_MS = 100;
/** Encoding a larger batch would hold up the calls in flight. */
const BATCH_MESSAGES_MAX = 250;
const BATCH_BYTES_MAX = 512 * 1024;
/** Beyond this many bytes that the engine has not acknowledged, copies are dropped. */
const UNACKNOWLEDGED_BYTES_MAX = 16 * 1024 * 1024;
const MESSAGE_OVERHEAD_BYTES = 256;
const WARNING_INTERVAL_MS = 300_000;
const EXPIRED = utf8('0');
const DEFAULT_BYTES_PER_SECOND = 1024 * 1024;
/** A limit in bytes would admit thousands of these a second, and the topic of a Nest pattern keeps them for a week. */
const HEADER_COPIES_PER_SECOND = 250;
/** What `record: 'headers'` keeps. An error's text and body, baggage and a claim's ticket can reveal application data. */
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

/** A message that is about to be recorded. */
export interface PendingCopy {
  readonly channel: string;
  /** The encoded message, because the application may reuse the bytes of its payload. */
  readonly body: Uint8Array;
  readonly hasPayload: boolean;
  readonly sentAtMs: number;
  /** Its owner clears this to withdraw it, and the recorder does when it writes it. */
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
  #warnedAtMs = -Infinity;
  #hasReportedBudget = false;
  readonly #budget: CopyBudget;
  readonly #headersBudget: CopyBudget;
  /** A write to the memory engine costs nothing, and its tests may never advance the clock. */
  readonly #isImmediate: boolean;

  constructor(private readonly deps: Pick<BusContext, 'engine' | 'clock' | 'logger'>) {
    const { durable, multiProcess } = deps.engine.capabilities;
    this.#budget = new CopyBudget(deps.clock, () => this.#bytesPerSecond);
    this.#headersBudget = new CopyBudget(deps.clock, () => HEADER_COPIES_PER_SECOND * MESSAGE_OVERHEAD_BYTES, 1_000);
    this.#isImmediate = durable !== true && multiProcess !== true;
  }

  /** Takes the budget for one copy of a call's message. Without it, the message must not be passed to `add`. */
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

  add(channel: string, body: Uint8Array, record: CallRecord): PendingCopy {
    const { clock } = this.deps;
    const copy = { channel, body, hasPayload: record === 'payloads', sentAtMs: clock.nowMs(), isDue: true };
    this.#waitingBytes += MESSAGE_OVERHEAD_BYTES + body.byteLength;
    const isFull = this.#waiting.push(copy) >= BATCH_MESSAGES_MAX || this.#waitingBytes >= BATCH_BYTES_MAX;
    if (isFull) soon(this.#flushIfFull);
    this.#timer ??= clock.after(LINGER_MS, this.flush);
    return copy;
  }

  /** Call it when a request has been answered, on either side. */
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
    const nowMs = this.deps.clock.monotonicMs();
    if (nowMs < this.#warnedAtMs + WARNING_INTERVAL_MS) return;
    this.#warnedAtMs = nowMs;
    this.deps.logger.warn('some requests or replies are missing from history; the calls are not affected', { error });
  }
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
    // A responder that reads the channel must not run a copy, even one that does not know `tl-recorded`.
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
