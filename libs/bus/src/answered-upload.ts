import { EMPTY_BYTES, type Timer, utf8 } from '@trunkline/kernel';
import type { UploadCall } from './contract.js';
import { decodePayload } from './decoding.js';
import type { Delivery, OutgoingMessage } from './engine.js';
import { TrunklineError } from './error.js';
import { FRAME, errorFrame } from './frames.js';
import { HEADER, headerNumber } from './headers.js';
import type { Inbox } from './inbox.js';
import type { Lane } from './lane.js';
import { headerText } from './message.js';
import type { Handle } from './pipeline.js';
import { type Asked, answerHeaders } from './responder.js';
import type { Sender } from './sender.js';
import { ALIVE_MS } from './stream-frames.js';
import { UploadedParts } from './uploaded-parts.js';
import { caught } from './thrown-value.js';

/** One upload that this process takes: parts in as far as the handler reads, then one answer out. */
export class AnsweredUpload<Req, Part, Rep, ReqIn, PartIn, RepIn> {
  readonly #id: string;
  readonly #silenceMs: number;
  readonly #parts: UploadedParts<Part>;
  #heardMs: number;
  #look: Timer | undefined;
  /** The caller's source failed: it does not wait for the answer. */
  #hasFailed = false;

  constructor(
    readonly sender: Sender,
    readonly inbox: Inbox,
    readonly call: UploadCall<Req, Part, Rep, ReqIn, PartIn, RepIn>,
    readonly handle: Handle,
    readonly asked: Asked,
    readonly opened: () => void,
    readonly lane: Lane,
  ) {
    const { parts } = sender;
    this.#id = parts.uniqueId();
    this.#silenceMs = Math.min(headerNumber(asked.message.headers, HEADER.silenceMs) ?? call.timeoutMs, 86_400_000);
    this.#parts = new UploadedParts(call, parts, () => this.#grantAgain());
    this.#heardMs = parts.clock.monotonicMs();
  }

  /** Runs the handler to its end. Rejects when not even the first word to the caller got out: somebody else may take it. */
  async run(): Promise<void> {
    const { message } = this.asked;
    message.parts = this.#parts;
    const onAbort = (): void => {
      if (message.aborted !== undefined) this.#parts.fail(message.aborted);
    };
    message.signal.addEventListener('abort', onAbort, { once: true });
    this.inbox.receive(this.#id, (frame) => this.#receive(frame));
    const opening = this.#grant();
    opening.then(this.opened, (reason: unknown) => message.abort(TrunklineError.from(reason, 'ENGINE_UNAVAILABLE')));
    this.#watch();
    try {
      const reply = await this.#reply();
      await opening;
      if (message.aborted?.code !== 'ABORTED' && !this.#hasFailed) await this.#answer(reply);
    } finally {
      this.#look?.cancel();
      this.inbox.forget(this.#id);
      message.signal.removeEventListener('abort', onAbort);
    }
  }

  /** The answer, or the error that there is none. Never rejects. */
  async #reply(): Promise<OutgoingMessage> {
    const { call, sender, asked, lane } = this;
    const { message, to } = asked;
    const headers = this.#headers();
    const beganMs = sender.parts.clock.monotonicMs();
    try {
      const payload = await decodePayload(call.request, message.delivery, sender.parts);
      const answer = await this.handle(payload, message);
      if (message.aborted !== undefined) throw message.aborted; // It answers for half of the parts.
      const checked = sender.validator && (await sender.validator.check(call.reply, call.name, answer));
      const value = await sender.pack(call.reply, call.name, checked ?? (answer as RepIn), headers);
      lane.outcomes.add(beganMs);
      return { channel: to.channel, partition: to.partition, value, headers };
    } catch (thrown) {
      const reason = caught(thrown);
      lane.outcomes.add(beganMs, reason);
      lane.failureLog.requestFailed(message, reason);
      return errorFrame(to, headers, reason);
    }
  }

  async #answer(reply: OutgoingMessage): Promise<void> {
    try {
      await this.sender.parts.outbox.send(reply);
    } catch (reason) {
      const error = TrunklineError.from(reason, 'ENGINE_UNAVAILABLE').message;
      this.sender.parts.logger.error(`${this.lane.name}: a reply cannot be written`, { to: reply.channel, error });
    }
  }

  /**
   * Repeats now and then what the caller may send: so a lost word does no harm, and it sees each part that is taken, and that
   * this process lives. Ends the upload of a caller that says nothing any more.
   */
  #watch(): void {
    const { clock } = this.sender.parts;
    this.#look = clock.after(Math.min(ALIVE_MS, this.#silenceMs / 3), () => {
      if (clock.monotonicMs() - this.#heardMs > this.#silenceMs) {
        const detail = `${this.call.name}: the caller of an upload was silent for ${this.#silenceMs} ms`;
        return this.asked.message.abort(new TrunklineError('TIMED_OUT', detail));
      }
      this.#parts.window.widen();
      this.#grantAgain();
      this.#watch();
    });
  }

  #grant(): Promise<void> {
    const { channel, partition } = this.asked.to;
    const headers = this.#headers();
    headers.set(HEADER.frame, FRAME.credit);
    headers.set(HEADER.credit, utf8(String(this.#parts.window.granted)));
    return this.sender.parts.outbox.send({ channel, partition, value: EMPTY_BYTES, headers });
  }

  #grantAgain(): void {
    this.#grant().catch((reason: unknown) => {
      const error = TrunklineError.from(reason, 'ENGINE_UNAVAILABLE').message;
      this.sender.parts.logger.debug(`${this.lane.name}: a caller could not be told to go on`, { error });
    });
  }

  /** Each frame says who answers, and where it listens. */
  #headers(): Map<string, Uint8Array> {
    const headers = answerHeaders(this.asked.message, this.asked.idBytes);
    headers.set(HEADER.streamId, utf8(this.#id));
    headers.set(HEADER.replyTo, this.inbox.address);
    return headers;
  }

  #receive(delivery: Delivery): void {
    this.#heardMs = this.sender.parts.clock.monotonicMs();
    const kind = headerText(delivery.headers, HEADER.frame);
    if (kind === 'cancel') {
      this.asked.message.abort(new TrunklineError('ABORTED', `${this.call.name}: the caller gave up`));
    } else if (kind !== 'credit') {
      this.#hasFailed ||= kind === 'error';
      this.#parts.receive(delivery);
    }
  }
}
