import { type Timer, fromUtf8, utf8 } from '@trunkline/kernel';
import type { JournalOptions } from '../../core/options/bus-options.js';
import type { BusContext } from '../../core/context.js';
import type { Delivery, SubscriptionMode } from '../../core/engine.js';
import { RetryLater } from '../../core/errors/error.js';
import type { JournalEntry } from '../../core/monitoring/journal-entry.js';
import { idOf, rootIdOf } from '../../core/messages/message-ids.js';
import type { DeliveredMessage } from '../../core/messages/message.js';
import { errorType } from '../../core/monitoring/metrics.js';
import { errorMessage } from '../../core/errors/thrown-value.js';
import { fnv1a } from '../../engine-kit/partitions/partition-queue.js';
import { reportedText } from './reported-text.js';
import { TelemetryWriter, type WriterDependencies } from './telemetry-writer.js';

const FLUSH_MS = 250;
const WINDOW_MS = 1_000;
/** Successful attempts may use this share of the rate and of the buffer. The rest is kept for failures. */
const SUCCESS_SHARE = 0.8;
const ENTRIES_PER_RECORD = 100;

/** The handler that made an attempt. */
interface JournaledHandler {
  readonly name: string;
  readonly spec: { readonly mode: SubscriptionMode };
}

type JournalDependencies = WriterDependencies & Pick<BusContext, 'service' | 'shared'>;

/** Collects the attempts of handlers and writes them in batches. It buffers at most one second's worth of entries. */
export class Journal {
  /** The entries that were over the limit or could not be written. */
  dropped = 0;
  readonly #writer: TelemetryWriter;
  #entries: JournalEntry[] = [];
  #timer: Timer | undefined;
  #windowEndMs = -Infinity;
  #inWindow = 0;
  #isClosed = false;

  constructor(
    private readonly deps: JournalDependencies,
    readonly options: Required<JournalOptions>,
  ) {
    this.#writer = new TelemetryWriter(deps, deps.shared.journal, 'journal');
  }

  /** Creates the channel in the background, so that the entries of a short-lived process can be written at `close`. */
  start(): void {
    if (this.#writer.isReady) void this.#writer.write(() => []);
  }

  /** Records an attempt that ends now. `startedMs` is monotonic, and absent if the handler did not run. */
  record(
    handler: JournaledHandler,
    delivery: Delivery,
    outcome: JournalEntry['outcome'],
    startedMs?: number,
    reason?: unknown,
  ): void {
    const isFailure = outcome === 'dead-lettered' || (reason !== undefined && !(reason instanceof RetryLater));
    // The attempt after a recorded failure is recorded too, or the message would look stuck.
    const isRequired = isFailure || (delivery.failures?.count ?? 0) > 0;
    if (this.#isClosed || !(isRequired || this.#isSampled(delivery))) return;
    const { clock, service, instance } = this.deps;
    const nowMs = clock.monotonicMs();
    if (!this.#admit(nowMs, isRequired)) {
      this.dropped += 1;
      return;
    }
    const durationMs = nowMs - (startedMs ?? nowMs);
    const { mode } = handler.spec;
    this.#entries.push({
      id: fromUtf8(idOf(delivery)),
      rootId: fromUtf8(rootIdOf(delivery)),
      channel: delivery.channel,
      partition: delivery.partition,
      offset: delivery.offset,
      service,
      instance,
      handler: handler.name,
      ...(mode.kind === 'group' && { group: mode.group }),
      attempt: delivery.attempt,
      startedAtMs: Math.round(clock.nowMs() - durationMs),
      durationMs: Math.round(durationMs * 1_000) / 1_000,
      outcome,
      ...(reason !== undefined && { error: { type: errorType(reason), message: reportedText(errorMessage(reason)) } }),
    });
    this.#timer ??= clock.after(FLUSH_MS, () => this.#flush());
  }

  /** Like `record`, for a responder. */
  responded(handler: JournaledHandler, message: DeliveredMessage, startedMs: number, reason: unknown): void {
    const { aborted, delivery } = message;
    const ended = reason === undefined ? 'succeeded' : 'failed';
    const outcome = aborted?.code === 'ABORTED' ? 'cancelled' : aborted?.code === 'TIMED_OUT' ? 'expired' : ended;
    this.record(handler, delivery, outcome, startedMs, reason);
  }

  close(): void {
    this.#isClosed = true;
    this.#timer?.cancel();
    this.#writer.close(() => this.#encode(this.#entries.splice(0)));
  }

  /** Every process decides alike for one root id, so a sampled flow is complete. */
  #isSampled(delivery: Delivery): boolean {
    const { sampleRate } = this.options;
    if (sampleRate === 1) return true;
    // Consecutive ids differ in their last bytes, which FNV hardly carries into the high bits.
    const hash = fnv1a(rootIdOf(delivery));
    return (Math.imul(hash ^ (hash >>> 15), 0x9e_37_79_b1) >>> 0) / 2 ** 32 < sampleRate;
  }

  #admit(nowMs: number, isRequired: boolean): boolean {
    if (nowMs >= this.#windowEndMs) [this.#windowEndMs, this.#inWindow] = [nowMs + WINDOW_MS, 0];
    const limit = this.options.maxEntriesPerSecond * (isRequired ? 1 : SUCCESS_SHARE);
    if (this.#inWindow >= limit || this.#entries.length >= limit) return false;
    this.#inWindow += 1;
    return true;
  }

  #flush(): void {
    if (!this.#writer.isReady) {
      this.#timer = this.deps.clock.after(FLUSH_MS, () => this.#flush());
      return;
    }
    this.#timer = undefined;
    const entries = this.#entries;
    this.#entries = [];
    void this.#writer
      .write(() => this.#encode(entries))
      .then((isStored) => (this.dropped += isStored ? 0 : entries.length));
  }

  /** Halves the list until each part fits in a record. */
  #encode(entries: readonly JournalEntry[]): Uint8Array[] {
    if (entries.length === 0) return [];
    const record = entries.length <= ENTRIES_PER_RECORD ? utf8(JSON.stringify(entries)) : undefined;
    if (record !== undefined && record.byteLength <= this.#writer.maxRecordBytes) return [record];
    if (entries.length === 1) {
      this.dropped += 1;
      return [];
    }
    const half = entries.length >>> 1;
    return [...this.#encode(entries.slice(0, half)), ...this.#encode(entries.slice(half))];
  }
}
