import { soon } from '@trunkline/kernel';
import { PublishFailed } from '../../core/errors/engine-errors.js';
import type { BusEngine, EngineCombination, EngineRole, OutgoingMessage } from '../../core/engine.js';
import { TrunklineError, dropStackFrames, tooLarge } from '../../core/errors/error.js';
import type { BusLimits } from '../../core/options/limits.js';
import { IdleWaiter } from '../../core/waiting.js';

/**
 * The limit for the replies and stream frames of a bus whose `maxPendingSendBytes` is lower. With default settings, a
 * healthy responder can have this much in flight.
 */
const FRAME_BYTES_MIN = 67_108_864;
/** Above this size of pending frames, each stream and upload has only one frame in flight, so that none is rejected. */
const FRAME_BYTES_PACED = 8_388_608;

/** Called once for each message, without an error if the engine has stored it. */
export type SendCallback = (error?: TrunklineError) => void;

type SendListener = (channel: string, error: TrunklineError | undefined, isAuxiliary: boolean) => void;

type BatcherLimits = Pick<BusLimits, 'maxMessageBytes' | 'maxPendingSends' | 'maxPendingSendBytes'>;

/** The sends that one server has not yet acknowledged. */
export interface Pending {
  count: number;
  bytes: number;
  /** Set for the rest of a tick in which a send did not fit, so that a smaller send does not overtake that one. */
  isFull?: boolean;
}

/**
 * This is a class because of V8's pretenuring. Once the objects of a literal have survived a burst, V8 allocates all
 * later ones in the old generation, where they keep their message alive until a full collection.
 */
class QueuedSend {
  isSettled = false;

  constructor(
    readonly pending: Pending,
    readonly message: OutgoingMessage,
    readonly callback: SendCallback,
  ) {}
}

/**
 * Collects the sends of one event-loop tick into one `engine.publish`, because a batch is far cheaper per message than
 * single sends. Each caller's promise settles individually.
 */
export class SendBatcher {
  readonly #waiting: QueuedSend[] = [];
  readonly #waitingRepairs: QueuedSend[] = [];
  readonly #inFlight = new Set<readonly QueuedSend[]>();
  /** The limits apply to each server of a combined engine, so that an outage of one leaves capacity for the other. */
  readonly #pending: Record<EngineRole, Pending> = { topics: { count: 0, bytes: 0 }, rest: { count: 0, bytes: 0 } };
  readonly #frames: Pending = { count: 0, bytes: 0 };
  readonly #empty = new IdleWaiter(() => this.pending === 0);

  readonly #engine: Pick<BusEngine, 'publish'>;
  readonly #combination: EngineCombination | undefined;
  readonly #limits: BatcherLimits;
  readonly #onSettled: SendListener | undefined;

  constructor(
    engine: Pick<BusEngine, 'publish'> & Partial<Pick<BusEngine, 'capabilities'>>,
    limits: BatcherLimits,
    onSettled?: SendListener,
  ) {
    this.#engine = engine;
    this.#combination = engine.capabilities?.combination;
    this.#limits = limits;
    this.#onSettled = onSettled;
  }

  /** The number of messages that the engine has not yet acknowledged. */
  get pending(): number {
    return this.#pending.topics.count + this.#pending.rest.count + this.#frames.count;
  }

  /** Whether a stream or upload must wait for the acknowledgement of its frames before it sends another. */
  get hasFrameBacklog(): boolean {
    return this.#frames.bytes > FRAME_BYTES_PACED;
  }

  /** The pending sends of the server that has this role. */
  pendingOn(role: EngineRole | undefined): Pending {
    return role === 'rest' && this.#combination !== undefined ? this.#pending.rest : this.#pending.topics;
  }

  /**
   * Resolves once the engine has stored the message. Rejects immediately if it is too large or too many sends are
   * pending. A reply, or a frame of a stream or upload, passes the kind `frame`.
   */
  send(message: OutgoingMessage, kind?: 'frame'): Promise<void> {
    return new Promise<void>((resolve, reject) => {
      this.post(message, (error) => (error === undefined ? resolve() : reject(error)), kind);
    });
  }

  /** Like `send`, without a promise. If the message is rejected immediately, `callback` is called synchronously. */
  post(message: OutgoingMessage, callback: SendCallback, kind?: 'frame'): void {
    const bytes = countedBytes(message);
    const pending = kind === 'frame' ? this.#frames : this.pendingOn(this.#combination?.roleOf(message.channel));
    const rejection = this.#rejection(message, bytes, pending);
    if (rejection !== undefined) {
      dropStackFrames(rejection);
      return callback(rejection);
    }
    pending.count += 1;
    pending.bytes += bytes;
    const waiting = message.isRepair === true ? this.#waitingRepairs : this.#waiting;
    if (waiting.push(new QueuedSend(pending, message, callback)) === 1) soon(() => void this.#flush(waiting.splice(0)));
  }

  /** Resolves when nothing is pending. Never rejects. */
  idle(): Promise<void> {
    return this.#empty.wait();
  }

  /** @internal Identifies the batch that has been in flight for the longest time. */
  get oldestBatch(): object | undefined {
    return this.#inFlight.values().next().value;
  }

  /** @internal Rejects the sends in flight, which the engine may still store. Returns their channels. */
  failAll(error: TrunklineError): readonly string[] {
    const sends = [...this.#inFlight].flat().filter(({ isSettled }) => !isSettled);
    this.#inFlight.clear();
    this.#settle(sends, () => error);
    return [...new Set(sends.map(({ message }) => message.channel))];
  }

  #rejection(message: OutgoingMessage, bytes: number, pending: Pending): TrunklineError | undefined {
    const { maxMessageBytes, maxPendingSends, maxPendingSendBytes } = this.#limits;
    if (bytes > maxMessageBytes) return tooLarge(message.channel, bytes, maxMessageBytes);
    // A full server keeps other sends pending. The senders of repairs limit their number themselves.
    if (message.isRepair === true) return undefined;
    const bytesMax = pending === this.#frames ? Math.max(maxPendingSendBytes, FRAME_BYTES_MIN) : maxPendingSendBytes;
    const fits = message.isCopy === true || (pending.bytes + bytes <= bytesMax && pending.isFull !== true);
    if (!fits && bytes <= bytesMax && pending.isFull !== true) {
      pending.isFull = true;
      soon(() => void (pending.isFull = false));
    }
    const full =
      pending.count >= maxPendingSends
        ? `${maxPendingSends} sends are already pending (limits.maxPendingSends)`
        : fits
          ? undefined
          : `${bytesMax} bytes of sends are already pending (limits.maxPendingSendBytes)`;
    if (full === undefined) return undefined;
    return new TrunklineError('OVERLOADED', `${message.channel}: ${full}; await earlier sends first`);
  }

  async #flush(batch: QueuedSend[]): Promise<void> {
    const stored: QueuedSend[] = [];
    const onStored = (index: number): void => {
      // A callback must not run inside the engine.
      if (stored.push(batch[index]!) === 1) soon(() => this.#settle(stored.splice(0)));
    };
    this.#inFlight.add(batch);
    try {
      await this.#engine.publish(
        batch.map(({ message }) => message),
        onStored,
      );
    } catch (reason) {
      const batchError = TrunklineError.from(reason, 'ENGINE_UNAVAILABLE');
      return this.#settle(batch, (index) => (reason instanceof PublishFailed ? reason.failed.get(index) : batchError));
    } finally {
      this.#inFlight.delete(batch);
    }
    this.#settle(batch);
  }

  #settle(sends: readonly QueuedSend[], errorOf?: (index: number) => TrunklineError | undefined): void {
    for (let index = 0; index < sends.length; index++) {
      const send = sends[index]!;
      if (send.isSettled) continue;
      send.isSettled = true;
      send.pending.bytes -= countedBytes(send.message);
      send.pending.count -= 1;
      const error = errorOf?.(index);
      this.#onSettled?.(send.message.channel, error, send.pending === this.#frames || send.message.isRepair === true);
      send.callback(error);
    }
    this.#empty.changed();
  }
}

/**
 * The size of a message for the limits. A copy has none, because its sender already holds the bytes and limits their
 * number. Rejecting it would free no memory, and a batch of copies that exceeds the limit would fail at every attempt.
 */
function countedBytes({ value, isCopy }: OutgoingMessage): number {
  return isCopy === true ? 0 : (value?.byteLength ?? 0);
}
