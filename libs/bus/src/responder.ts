import { fromUtf8 } from '@trunkline/kernel';
import { channelsOf } from './channels.js';
import { isPromise } from './codec.js';
import type { Call } from './contract.js';
import { groupName } from './consuming.js';
import type { Control } from './control.js';
import { decodePayload } from './decoding.js';
import type { Delivery, OutgoingMessage } from './engine.js';
import { TrunklineError } from './error.js';
import { errorFrame } from './frames.js';
import { HEADER, type ReplyAddress, headerNumber, parseReplyTo, passTrace } from './headers.js';
import { Lane } from './lane.js';
import { DeliveredMessage } from './message.js';
import type { RespondHandler, RespondOptions } from './options.js';
import { type Handle, composed } from './pipeline.js';
import type { Sender } from './sender.js';
import { caught } from './thrown-value.js';

/** The group of all responders of a call, whatever service they are in. */
export const RESPONDERS = 'responders';

/** Requests that run at once in a lane that does not say; they wait for others more than they compute. */
export const REQUEST_CONCURRENCY = 64;

/** A request that can be answered. */
export interface Asked {
  readonly id: string;
  /** The same as it came, to be sent back. */
  readonly idBytes: Uint8Array;
  readonly to: ReplyAddress;
  readonly message: DeliveredMessage;
}

/** The responder's side of calls with one reply. The reply is written before the request is acknowledged. */
export class Responder<Req, Rep, ReqIn, RepIn> {
  readonly lane: Lane;
  readonly #handle: Handle;

  constructor(
    readonly sender: Sender,
    readonly control: Control,
    readonly call: Call<Req, Rep, ReqIn, RepIn>,
    handler: RespondHandler<Req, RepIn>,
    options: RespondOptions,
  ) {
    const { parts } = sender;
    const interceptors = [...parts.interceptors, ...(options.interceptors ?? [])];
    const group = groupName(call, RESPONDERS);
    this.#handle = composed({ kind: 'respond', channel: call.name, group }, interceptors, handler);
    this.lane = new Lane(
      parts,
      {
        name: `respond ${call.name}`,
        channel: call.name,
        mode: call.everyone ? { kind: 'broadcast' } : { kind: 'group', group },
        order: 'none',
        concurrency: options.concurrency ?? REQUEST_CONCURRENCY,
        from: 'earliest',
        channels: channelsOf(call),
        control: [call.name],
      },
      (delivery) => this.#deliver(delivery),
    );
  }

  async #deliver(delivery: Delivery): Promise<void> {
    const asked = admit(this.sender, this.control, this.lane, this.call.name, delivery);
    if (asked === undefined) return;
    const { message, id } = asked;
    const reply = await this.#reply(asked);
    if (message.aborted?.code === 'CLOSED') throw message.aborted; // Not answered: another responder gets it.
    if (message.aborted !== undefined) {
      this.lane.counters.expired += 1;
      return this.sender.parts.logger.debug(`${this.lane.name}: not answered, the caller gave up`, { id });
    }
    try {
      await this.sender.parts.outbox.send(reply);
    } catch (reason) {
      this.#notWritten(delivery, reply, TrunklineError.from(reason, 'ENGINE_UNAVAILABLE'));
    }
    this.lane.counters.handled += 1;
  }

  /**
   * Throws when the request should be delivered again: the engine may take the reply later. What the engine refuses for
   * good, or does not take in five attempts, is given up: its caller times out.
   */
  #notWritten({ attempt }: Delivery, { channel: to }: OutgoingMessage, error: TrunklineError): void {
    if (error.retriable && attempt < ANSWER_ATTEMPTS_MAX) throw error;
    this.sender.parts.logger.error(`${this.lane.name}: a reply cannot be written`, { to, error: error.message });
  }

  /** The answer, or the error that there is none. Never rejects. */
  async #reply(asked: Asked): Promise<OutgoingMessage> {
    const { idBytes, to, message } = asked;
    const { call, sender } = this;
    const headers = answerHeaders(message, idBytes);
    const { outcomes } = this.lane;
    const beganMs = sender.parts.clock.monotonicMs();
    // Nothing can abort what is done within this turn: only who waits needs a timer.
    let watching: Watching | undefined;
    const watched = <T>(waited: Promise<T>): Promise<T> => {
      watching ??= watch(sender, this.control, this.lane, asked);
      return waited;
    };
    try {
      const decoded = decodePayload(call.request, message.delivery, sender.parts);
      const payload = isPromise(decoded) ? await watched(decoded) : decoded;
      const running = this.#handle(payload, message);
      const answer = isPromise(running) ? await watched(running) : running;
      const checking = sender.validator?.check(call.reply, call.name, answer);
      const checked = isPromise(checking) ? await watched(checking) : checking;
      const packed = sender.pack(call.reply, call.name, checked ?? (answer as RepIn), headers);
      const value = isPromise(packed) ? await watched(packed) : packed;
      outcomes.add(beganMs);
      return { channel: to.channel, partition: to.partition, value, headers };
    } catch (thrown) {
      const reason = caught(thrown);
      outcomes.add(beganMs, reason);
      this.lane.failureLog.requestFailed(message, reason);
      return errorFrame(to, headers, reason);
    } finally {
      watching?.end();
    }
  }
}

/** Reads who asks; undefined when the request is not to be run: nobody waits for it, or nobody can be answered. */
export function admit(
  { parts }: Sender,
  control: Control,
  lane: Lane,
  call: string,
  delivery: Delivery,
): Asked | undefined {
  const idBytes = delivery.headers.get(HEADER.correlationId);
  const to = parseReplyTo(delivery.headers);
  if (idBytes === undefined || idBytes.byteLength > ID_BYTES_MAX || to === undefined) {
    lane.counters.expired += 1;
    parts.logger.warn(`${lane.name}: dropped a request that names no inbox`, { call, offset: delivery.offset });
    return undefined;
  }
  const id = fromUtf8(idBytes);
  const deadlineMs = headerNumber(delivery.headers, HEADER.deadline);
  const isExpired = deadlineMs !== undefined && deadlineMs <= parts.clock.nowMs();
  if (isExpired || control.wasCancelled(id)) {
    lane.counters.expired += 1;
    return undefined;
  }
  return { id, idBytes, to, message: new DeliveredMessage(delivery) };
}

const ID_BYTES_MAX = 128;

/** Ends what {@link watch} began. */
export interface Watching {
  /** The deadline no longer counts: the first frame of a stream is out. */
  ignoreDeadline(): void;
  end(): void;
}

/** Lets the caller's cancel, its deadline and the lane's end abort the handler. */
export function watch({ parts }: Sender, control: Control, lane: Lane, { id, message }: Asked): Watching {
  const deadlineMs = headerNumber(message.delivery.headers, HEADER.deadline);
  const leftMs = deadlineMs === undefined ? undefined : Math.min(deadlineMs - parts.clock.nowMs(), DEADLINE_MS_MAX);
  const timer =
    leftMs === undefined
      ? undefined
      : parts.clock.after(Math.max(0, leftMs), () => {
          message.abort(new TrunklineError('TIMED_OUT', `${lane.name}: the caller's deadline passed`));
        });
  control.watch(id, () => message.abort(new TrunklineError('ABORTED', `${lane.name}: the caller gave up`)));
  lane.entered(message);
  return {
    ignoreDeadline: () => timer?.cancel(),
    end: () => {
      timer?.cancel();
      control.forget(id);
      lane.left(message);
    },
  };
}

const ANSWER_ATTEMPTS_MAX = 5;

/** What a foreign deadline may ask a timer for: one day. */
const DEADLINE_MS_MAX = 86_400_000;

/** What every frame to a caller carries. */
export function answerHeaders(message: DeliveredMessage, id: Uint8Array): Map<string, Uint8Array> {
  const headers = new Map<string, Uint8Array>();
  headers.set(HEADER.correlationId, id);
  passTrace(message.delivery.headers, headers);
  return headers;
}
