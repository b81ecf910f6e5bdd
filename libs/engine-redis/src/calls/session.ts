import { TrunklineError } from '@trunkline/bus/engine';
import type { PeerFrame, RouterFrame } from '@trunkline/call-router';
import { asError } from '@trunkline/kernel';
import { withIsolatedContext } from '@trunkline/platform';
import type { RedisContext } from '../context.js';
import { asTrunklineError } from '../errors.js';
import { batchOf, bodyBytesOf, messageBytesOf, splitFrames } from './batch.js';
import { DirectReplies } from './direct-replies.js';
import { type CallerNotice, UNREAD_FRAMES_MAX, readFrames } from './frame-codec.js';
import { FrameReader } from './frame-reader.js';
import { ROUTED, RouterClient } from './router-client.js';
import type { RouterServer } from './router-server.js';
import { Ticker } from './ticker.js';

/**
 * This much leaves without waiting for the end of the event-loop tick. Otherwise all calls in flight would pass through
 * the caller, Redis and the responder as one batch, and only one of the three would work at a time.
 */
const EARLY_FRAMES = 32;
const EARLY_BYTES = 128 * 1024;
/** A process reads nothing until its tick ends, so the replies to a long burst must not start to arrive before then. */
const EARLY_SCRIPTS_MAX = 4;

/** The errors with which Redis rejects a script before its first write. */
const NOT_APPLIED =
  /: (NOSCRIPT|NOPERM|LOADING|BUSY|TRYAGAIN|CLUSTERDOWN|MASTERDOWN|READONLY|MOVED|ASK|NOREPLICAS|MISCONF) /;

export interface SessionOptions {
  readonly call: string;
  readonly process: string;
  /** Unique among all sessions, past and present. */
  readonly name: string;
  /** Counts the unanswered requests of all calls, whose replies share the process's connection. */
  readonly countUnanswered: () => number;
}

export interface SessionListener {
  receive(frame: RouterFrame): void;
  /** Called once, and only after `open` has resolved. With `isDamaged`, a script may have failed between two writes. */
  ended(error: TrunklineError, isDamaged: boolean): void;
  /** After the end: frames that certainly did not reach the router. */
  unsent(frames: readonly PeerFrame[]): void;
}

/** Connects a process to the router of one call, without losing or reordering a frame. Anything that could, ends it. */
export class Session {
  readonly #router: RouterClient;
  readonly #ticker: Ticker;
  readonly #direct = new DirectReplies();
  readonly #cleanups: (() => void)[] = [];
  #outgoing: PeerFrame[] = [];
  #outgoingBytes = 0;
  #isScriptDue = false;
  #isFlushScheduled = false;
  #scriptsInFlight = 0;
  #lastScript: Promise<unknown> = Promise.resolve();
  #isOpen = false;
  #wasPinged = false;
  #error: TrunklineError | undefined;

  constructor(
    private readonly context: RedisContext,
    private readonly server: RouterServer,
    private readonly options: SessionOptions,
    private readonly listener: SessionListener,
  ) {
    this.#router = new RouterClient(server, context.keys.router(options.call), options.process, options.name);
    this.#ticker = new Ticker(context.settings.clock, () => {
      if (this.#scriptsInFlight === 0) this.#scheduleFlush();
    });
  }

  get unanswered(): number {
    return this.#isOpen ? this.#ticker.unanswered : 0;
  }

  /** Calls `opened` before the listener gets anything. Rejects with a `TrunklineError`. */
  async open(history: Parameters<RouterClient['open']>[0], opened: () => void): Promise<void> {
    const { channel } = this.context.keys.router(this.options.call);
    const reader = new FrameReader(
      async (name) => (await this.#router.fetch(name)) ?? Promise.reject(this.#endedError()),
      withIsolatedContext((message) => this.#receive(message)),
      (reason) => this.#fail(reason),
    );
    this.#cleanups.push(this.server.onLoss((error) => this.#end(error, false)));
    try {
      await Promise.all([
        this.#listen(channel, () => this.#answerPing()),
        this.#listen(channel + this.options.name, (message) =>
          message.length === 0 ? this.#answerPing() : reader.read(message),
        ),
      ]);
      if (this.#error === undefined && !(await this.#router.open(history))) throw this.#endedError();
    } catch (reason) {
      this.#end(asTrunklineError(reason, this.context.settings.where), false);
    }
    if (this.#error !== undefined) throw this.#error;
    this.#isOpen = true;
    if (this.#wasPinged) this.#scheduleFlush();
    opened();
  }

  send(frame: PeerFrame): void {
    this.#outgoing.push(frame);
    this.#outgoingBytes += bodyBytesOf(frame);
    this.#ticker.sent(frame);
    const isFull = this.#outgoing.length >= EARLY_FRAMES || this.#outgoingBytes >= EARLY_BYTES;
    if (isFull && this.#scriptsInFlight < EARLY_SCRIPTS_MAX) this.#flush();
    else this.#scheduleFlush();
  }

  /** Resolves when Redis has answered for all frames that were sent. It never rejects. */
  async drain(): Promise<void> {
    if (this.#outgoing.length > 0) this.#flush();
    await this.#lastScript;
  }

  close(): void {
    this.#isOpen = false;
    this.#end(new TrunklineError('CLOSED', 'the link is closed'), false);
  }

  async #listen(channel: string, listener: (message: Buffer) => void): Promise<void> {
    const stop = await this.server.listen(channel, listener);
    if (this.#error === undefined) this.#cleanups.push(stop);
    else stop();
  }

  /** Any script is an answer. It also reveals whether the router still knows this session. */
  #answerPing(): void {
    this.#wasPinged = true;
    if (this.#isOpen) this.#scheduleFlush();
  }

  #scheduleFlush(): void {
    this.#isScriptDue = true;
    if (this.#isFlushScheduled) return;
    this.#isFlushScheduled = true;
    // A lone frame leaves immediately. Under load, a script takes the frames of a whole turn of the event loop.
    if (this.#scriptsInFlight === 0) process.nextTick(this.#flushIfDue);
    else setImmediate(this.#flushIfDue);
  }

  readonly #flushIfDue = (): void => {
    this.#isFlushScheduled = false;
    if (this.#isScriptDue) this.#flush();
  };

  #flush(): void {
    this.#isScriptDue = false;
    if (this.#error !== undefined) return;
    const frames = this.#outgoing;
    this.#outgoing = [];
    this.#outgoingBytes = 0;
    for (const batch of splitFrames(frames)) this.#route(batch);
  }

  #route(frames: readonly PeerFrame[]): void {
    const buffer = this.server.buffers.take(messageBytesOf(frames));
    const direct = this.#direct.take(frames, buffer.bytes);
    let publishFailure: Error | undefined;
    for (const [caller, message] of direct?.messages ?? []) {
      this.#router.publish(caller, message).catch((reason: unknown) => (publishFailure = asError(reason)));
    }
    const batch = batchOf(direct?.notices ?? frames, this.options.process, buffer.bytes);
    const hasCapacity = this.options.countUnanswered() <= UNREAD_FRAMES_MAX;
    this.#scriptsInFlight += 1;
    this.#lastScript = this.#router.route(this.context.settings.leaseMs, hasCapacity, batch).then(
      (result) => {
        buffer.release(true);
        this.#scriptsInFlight -= 1;
        // The router has forgotten requests whose replies were lost. A new one makes their callers find them again.
        if (publishFailure !== undefined)
          return this.#end(new TrunklineError('ENGINE_UNAVAILABLE', publishFailure.message), true);
        if (result !== ROUTED.sessionEnded) return this.#ticker.setPace(result === ROUTED.needsTicks);
        this.#end(this.#endedError(), false);
        this.listener.unsent(frames);
      },
      (reason: unknown) => {
        buffer.release(false);
        this.#fail(reason);
        if (NOT_APPLIED.test(asError(reason).message)) this.listener.unsent(frames);
      },
    );
  }

  #receive(message: Buffer): void {
    if (!this.#isOpen) return;
    let frames: readonly (RouterFrame | CallerNotice)[];
    try {
      frames = readFrames(this.options.call, message);
    } catch (reason) {
      return this.#fail(new Error(`invalid message for ${this.options.call}: ${asError(reason).message}`));
    }
    for (const frame of frames) {
      this.#direct.received(frame);
      if (frame.kind === 'caller') continue;
      this.#ticker.received(frame);
      this.listener.receive(frame);
    }
  }

  /** The error is always retriable: the next `open` repairs the router, or fails with the lasting cause. */
  #fail(reason: unknown): void {
    const { code, message } = asTrunklineError(reason, this.context.settings.where);
    const isDamaged = code === 'ENGINE_REFUSED' && !NOT_APPLIED.test(message);
    this.#end(new TrunklineError('ENGINE_UNAVAILABLE', message), isDamaged);
  }

  #end(error: TrunklineError, isDamaged: boolean): void {
    if (this.#error !== undefined) return;
    this.#error = error;
    this.#ticker.close();
    for (const cleanup of this.#cleanups.splice(0)) cleanup();
    if (!this.#isOpen) return;
    this.#isOpen = false;
    this.listener.ended(error, isDamaged);
    this.listener.unsent(this.#outgoing.splice(0));
  }

  #endedError(): TrunklineError {
    const detail = `the router of ${this.options.call} no longer knows this process`;
    return new TrunklineError('ENGINE_UNAVAILABLE', `Redis at ${this.context.settings.where}: ${detail}`);
  }
}
