import { EMPTY_BYTES, isFirstTime, retainHiddenClass, utf8 } from '@trunkline/kernel';
import type { BusContext } from '../../core/context.js';
import type { ChannelSpec, OutgoingMessage } from '../../core/engine.js';
import { TrunklineError } from '../../core/errors/error.js';
import { HEADER } from '../../core/messages/headers.js';
import { engineFor } from '../../core/engine-roles.js';

/** Missing rights or topics need an operator, and every attempt adds a line to the broker's audit log. */
const REJECTED_RETRY_MS = 300_000;
const MAX_RECORD_BYTES = 524_288;
const HEADERS = new Map([[HEADER.contentType, utf8('application/json')]]);

/** A class, because these rare messages pass through the engine's code for all sends, which depends on their shape. */
class TelemetryMessage implements OutgoingMessage {
  readonly headers = HEADERS;
  readonly isBestEffort = true;

  constructor(
    readonly channel: string,
    readonly key: Uint8Array,
    readonly value: Uint8Array,
  ) {}
}

retainHiddenClass(new TelemetryMessage('', EMPTY_BYTES, EMPTY_BYTES));

export type WriterDependencies = Pick<BusContext, 'engine' | 'clock' | 'logger' | 'instance'>;

/**
 * Writes JSON records to a telemetry channel, which it creates on first use. It bypasses the send path of the bus, so
 * interceptors, metrics and send limits never see them. Its caller writes only while `isReady`, so an outage leaves one
 * write pending.
 */
export class TelemetryWriter {
  readonly maxRecordBytes: number;
  #isEnsured = false;
  #wasLastStored = false;
  #isWriting = false;
  #isClosed = false;
  #retryAtMs = -Infinity;

  /** `option` names the bus option that turns it off. Without it, a failure is not worth a warning. */
  constructor(
    private readonly deps: WriterDependencies,
    private readonly spec: ChannelSpec,
    private readonly option?: string,
  ) {
    this.maxRecordBytes = Math.min(MAX_RECORD_BYTES, engineFor(deps.engine, 'topics').capabilities.maxMessageBytes);
  }

  /** False while a write is pending, and for some minutes after the engine has rejected one. */
  get isReady(): boolean {
    return !this.#isWriting && this.deps.clock.monotonicMs() >= this.#retryAtMs;
  }

  /** Resolves with whether the records were stored. Never rejects. */
  async write(records: () => readonly Uint8Array[]): Promise<boolean> {
    this.#isWriting = true;
    try {
      if (!this.#isEnsured) await this.deps.engine.ensure([this.spec]);
      this.#isEnsured = true;
      if (this.#isClosed) return false;
      await this.#publish(records());
      this.#wasLastStored = true;
      return true;
    } catch (reason) {
      this.#failed(reason);
      return false;
    } finally {
      this.#isWriting = false;
    }
  }

  /** Hands the last records to the engine without waiting, unless the channel is not known to work. */
  close(records: () => readonly Uint8Array[]): void {
    this.#isClosed = true;
    if (this.#isEnsured) this.#publishLast(records).catch((reason: unknown) => this.#failed(reason));
  }

  async #publishLast(records: () => readonly Uint8Array[]): Promise<void> {
    await this.#publish(records());
  }

  async #publish(records: readonly Uint8Array[]): Promise<void> {
    if (records.length === 0) return;
    const key = utf8(this.deps.instance);
    await this.deps.engine.publish(records.map((value) => new TelemetryMessage(this.spec.channel, key, value)));
  }

  /** The engine reports an outage itself. Any other failure is logged once. */
  #failed(reason: unknown): void {
    const error = TrunklineError.from(reason, 'ENGINE_REFUSED');
    // A channel that has worked may have been deleted. The next write creates it again.
    const mayBeDeleted = this.#wasLastStored;
    this.#isEnsured = false;
    if (this.#isClosed || error.retriable) return;
    this.#wasLastStored = false;
    if (mayBeDeleted) return;
    this.#retryAtMs = this.deps.clock.monotonicMs() + REJECTED_RETRY_MS;
    if (this.option === undefined || !isFirstTime(this)) return;
    const advice = `grant what "trunkline plan" lists as optional, or set ${this.option}: false`;
    const text = `cannot write to ${this.spec.channel}, which the bus can run without; ${advice}`;
    this.deps.logger.warn(text, { error: error.message });
  }
}
