import {
  type AbortFrame,
  type DeliverFrame,
  type MessageEncoder,
  type ProbeFrame,
  decodeMessage,
} from '@trunkline/call-router';
import { sleep, withConditions } from '@trunkline/kernel';
import type { BusContext } from '../../core/context.js';
import type { Deliver, Delivery, Subscription, SubscriptionOptions, SubscriptionStatus } from '../../core/engine.js';
import { HEADER } from '../../core/messages/headers.js';
import { subscribeTo, waitAtMost } from '../../core/waiting.js';
import { takeCallersRecord } from '../record-policy.js';
import { ArrivedRequests } from './arrived-requests.js';
import { Attachment, type Offer } from './attachment.js';
import { BlockingLimit } from './blocking-limit.js';
import type { CallConnection } from './call-connection.js';
import type { CallRecorder } from './call-recorder.js';
import { PartitionLock } from './partition-lock.js';
import type { RecentReplies } from './recent-replies.js';
import { ResponderSlots, type SharedLimit } from './responder-slots.js';
import { RoutedRequest } from './routed-delivery.js';
import { RoutedRuns } from './routed-runs.js';

const ATTACH_TIMEOUT_MS = 30_000;
/** How long a closing responder waits for the requests that are already on their way to it. */
const LEAVE_TIMEOUT_MS = 1_000;
/**
 * A closing responder stays attached until this long after it last lost its router, so that callers can still fetch the
 * replies that were lost with that connection.
 */
const LINGER_MS = 2_000;
const DONE = Promise.resolve();

export interface RoutedSubscriptionDependencies extends Pick<BusContext, 'engine' | 'clock' | 'logger'> {
  readonly recorder: CallRecorder;
  readonly replyEncoder: MessageEncoder;
  readonly recentReplies: RecentReplies;
}

/**
 * The subscription of one responder. It receives requests from the call's router, and also those that callers without a
 * router, such as plain Kafka clients, publish to the call's channel.
 */
export class RoutedSubscription implements Subscription {
  readonly ended: Promise<void>;
  readonly attachment: Attachment;
  readonly #runs = new RoutedRuns();
  readonly #slots: ResponderSlots;
  readonly #blocking: BlockingLimit;
  readonly #deliver: Deliver;
  readonly #deliverIsolated: Deliver;
  readonly #arrived: ArrivedRequests;
  /** Set if only one responder of the call may be active at a time, as with `partitions: 1`. */
  readonly #lock: PartitionLock | undefined;
  #isReplaced = false;
  #markEnded = (): void => {};
  #channel: Subscription | undefined;
  #isPaused: boolean;
  #closing: Promise<void> | undefined;
  readonly #leaving = new AbortController();
  #isDetached = false;
  #count = 0;

  constructor(
    private readonly deps: RoutedSubscriptionDependencies,
    private readonly connection: CallConnection,
    private readonly options: SubscriptionOptions,
    deliver: Deliver,
    shared: SharedLimit | undefined,
  ) {
    const { runtime, calls } = deps.engine.capabilities;
    const observed = calls?.intercept?.(options, deliver) ?? deliver;
    this.ended = new Promise((resolve) => (this.#markEnded = resolve));
    this.#isPaused = options.paused === true;
    this.#deliver = deliver;
    this.#deliverIsolated = runtime.isolated?.(observed) ?? observed;
    this.attachment = new Attachment(connection, deps.clock, () => this.#offer());
    this.#arrived = new ArrivedRequests(deps.clock.monotonicMs(), this.attachment, {
      start: (request) => this.#start(request),
      giveBack: (request) => this.#giveBack(request),
    });
    this.#lock = options.isRequests === false ? new PartitionLock(deps.clock, () => this.#report()) : undefined;
    this.#blocking = new BlockingLimit(deps.clock, {
      concurrency: options.concurrency,
      running: () => this.#slots.routed,
      limitChanged: () => {
        this.#slots.routedMax = this.#blocking.slots;
        this.#report();
      },
    });
    this.#slots = new ResponderSlots(options.concurrency, options.finishing, shared, () => {
      if ((this.attachment.reportedSlots ?? Infinity) < this.#slots.forRouter) this.#report();
    });
  }

  get isClosed(): boolean {
    return this.#isDetached;
  }

  /** Takes over from a closing handler of the same call in this process. The router sees the two as one responder. */
  replace(predecessor: RoutedSubscription): void {
    predecessor.#isReplaced = true;
    predecessor.attachment.release();
    this.#runs.inherit(predecessor.#runs, predecessor.ended);
  }

  /**
   * Attaches to the router, and joins the group that reads the call's channel. Routed requests are served before this
   * resolves, because joining the group may have to wait for a dead member to time out.
   */
  async open(): Promise<void> {
    const joining = this.#joinGroup();
    this.#report();
    try {
      await Promise.all([joining, this.attachment.confirmed(ATTACH_TIMEOUT_MS)]);
    } catch (reason) {
      await this.close(0).catch(() => {});
      throw reason;
    }
  }

  async #joinGroup(): Promise<void> {
    const [lock, { signal }, { finishing }] = [this.#lock, this.#leaving, this.#slots];
    const options = { ...this.options, isRouted: true, paused: true, assigned: lock?.assigned, finishing, signal };
    this.#channel = await subscribeTo(this.deps.engine, options, (delivery) =>
      delivery.headers.has(HEADER.recorded)
        ? (lock?.deliver(delivery) ?? DONE)
        : this.#slots.run(delivery, this.#deliver, lock !== undefined),
    );
    if (!this.#isPaused) this.#channel.resume();
  }

  status(): SubscriptionStatus {
    const channel = this.#channel?.status() ?? { state: 'starting', inFlight: 0, assigned: [] };
    const inFlight =
      this.#lock === undefined ? channel.inFlight + this.#runs.size : Math.max(channel.inFlight, this.#runs.size);
    const status = { ...channel, inFlight, stalledMs: Math.max(channel.stalledMs ?? 0, this.#stalledMs) };
    return withConditions(status, this.attachment.problem);
  }

  pause(): void {
    this.#isPaused = true;
    this.#channel?.pause();
    this.#report();
  }

  resume(): void {
    this.#isPaused = false;
    this.#channel?.resume();
    this.#report();
  }

  close(deadlineMs: number): Promise<void> {
    return (this.#closing ??= this.#close(deadlineMs));
  }

  /** Whether this responder is still running the request, which may have come from the router or from the channel. */
  isRunning(delivery: Delivery): boolean {
    if (delivery instanceof RoutedRequest) return this.#runs.get(delivery.route.id) === delivery;
    return this.#slots.isRunning(delivery);
  }

  /**
   * Accepts or declines a request from the router. If it is a nested request from this process that may borrow a slot,
   * `parent` is the id of the request whose handler sent it.
   */
  deliver(frame: DeliverFrame, parent: string | undefined): void {
    const { call, id, owner, isBorrowing } = frame;
    const { clock, logger, recentReplies } = this.deps;
    const recent = recentReplies.find(frame);
    if (recent !== undefined) return this.connection.send({ kind: 'reply', call, id, body: recent.body });
    const running = this.#runs.get(id);
    if (running?.route.owner === owner) return;
    const message = running === undefined ? decodeMessage(frame.body) : undefined;
    if (message === undefined) {
      logger.warn(`${call}: dropped a routed request that is malformed or reuses the id of another login`, { id });
      return this.connection.send({ kind: 'reply', call, id, body: null });
    }
    const hasSlot = isBorrowing || (!this.#leaving.signal.aborted && this.#slots.admits(this.#arrived.count));
    if (!hasSlot || this.#isPaused) {
      // The router first learns the current slots and pause state, so that it does not send the request here again.
      this.#report();
      return this.connection.send({ kind: 'decline', call, id, hasStarted: false });
    }
    const arrivedMs = clock.monotonicMs();
    const deadlineMs = arrivedMs + frame.remainingMs;
    const lender = parent !== undefined && this.#runs.get(parent) !== undefined ? parent : undefined;
    const route = { id, owner, lender, arrivedMs, deadlineMs, replyEarly: this.#replyEarly };
    const request = new RoutedRequest(call, message, this.#count++, clock.nowMs(), route);
    request.record = takeCallersRecord(request.headers);
    this.#runs.add(request);
    this.#blocking.started(arrivedMs);
    if (lender === undefined) this.#slots.assign(request, isBorrowing ? 'uncounted' : 'counted');
    this.#arrived.add(request);
  }

  probe(frame: ProbeFrame): void {
    const { call, id, owner } = frame;
    const recent = this.deps.recentReplies.find(frame);
    if (recent === undefined && this.#runs.get(id)?.route.owner !== owner) return;
    this.connection.send({ kind: 'claim', call, id });
    if (recent !== undefined) this.connection.send({ kind: 'reply', call, id, body: recent.body });
  }

  abort({ id, owner }: AbortFrame): void {
    const request = this.#runs.get(id);
    if (request?.route.owner !== owner) return;
    request.isCancelled = true;
    request.onCancel?.();
  }

  /**
   * How long this responder has been stalled. The router does not report whether requests are waiting, so a responder
   * counts as stalled while no slot is free and one of its runs has outlasted its caller.
   */
  get #stalledMs(): number {
    return this.#slots.areAllTaken ? this.#runs.longestAbandonedMs(this.deps.clock.monotonicMs()) : 0;
  }

  #start(request: RoutedRequest): void {
    if (this.#isDetached) return this.#giveBack(request);
    // A nested request skips the lock, because its parent already holds it.
    if (this.#lock === undefined || request.slot !== 'counted') return void this.#run(request);
    this.#lock.enter(
      request,
      () => this.#run(request),
      () => this.#giveBack(request),
    );
  }

  #run(request: RoutedRequest): Promise<void> {
    return this.#deliverIsolated(request).then(
      () => this.#finish(request, true),
      () => this.#finish(request, false),
    );
  }

  /** Returns a request that has not started to its caller. */
  #giveBack(request: RoutedRequest): void {
    this.#runs.delete(request);
    this.#slots.assign(request, undefined);
    this.#report();
    this.connection.send({ kind: 'decline', call: request.channel, id: request.route.id, hasStarted: false });
    this.#slots.freed();
  }

  #finish(request: RoutedRequest, isDone: boolean): void {
    const { id, arrivedMs } = request.route;
    this.#runs.delete(request);
    this.#slots.assign(request, undefined);
    if (this.#isDetached) return this.#slots.freed();
    this.#blocking.finished(arrivedMs);
    const child = this.#runs.borrowerOf(request);
    if (child !== undefined) this.#keepSlot(child);
    if (!request.isAnswered && isDone) this.#answer(request);
    else if (!request.isAnswered) this.#giveUp(id);
    this.#slots.freed();
  }

  /**
   * Keeps a slot occupied for a run that continues after the router considers that slot free. Call this before sending
   * the reply that frees the slot at the router.
   */
  #keepSlot(request: RoutedRequest): void {
    this.#slots.assign(request, 'uncounted');
    this.#report();
  }

  #giveUp(id: string): void {
    this.connection.send({ kind: 'decline', call: this.connection.call, id, hasStarted: true });
  }

  readonly #replyEarly = (request: RoutedRequest): void => {
    this.#keepSlot(request);
    this.#answer(request);
  };

  #answer(request: RoutedRequest): void {
    if (this.#isDetached) return;
    const { replyEncoder, recentReplies, recorder } = this.deps;
    const { channel: call, reply, route } = request;
    const { id, owner } = route;
    const body = reply === undefined ? null : replyEncoder.encode(reply);
    request.isAnswered = true;
    this.connection.send({ kind: 'reply', call, id, body });
    recentReplies.add({ call, id, owner, body });
    if (reply === undefined || body === null) return;
    if (recorder.reserve(call, body.byteLength, request.record)) recorder.add(reply.channel, body, request.record);
    recorder.answered();
  }

  #offer(): Offer {
    // A responder without the partition lock is a standby, and reports itself as `leaving`. The router then assigns it
    // no keys, and callers wait for another responder or use the call's channel.
    const isStandby = this.#lock?.isHeld === false;
    const state = this.#leaving.signal.aborted || isStandby ? 'leaving' : this.#isPaused ? 'paused' : 'active';
    return { slots: this.#slots.forRouter, state, running: () => this.#runs.unansweredIds() };
  }

  #report(): void {
    if (!this.#isDetached && !this.#isReplaced) this.attachment.report();
  }

  /**
   * Until when a closing responder stays attached, so that callers can fetch replies that were lost with a connection.
   * There is no wait if it has received no request, or if the router is in this process and so loses no replies.
   */
  get #lingersUntilMs(): number {
    const mayHaveLostReplies = this.#count > 0 && this.deps.engine.capabilities.multiProcess === true;
    return mayHaveLostReplies ? this.connection.lostAtMs + LINGER_MS : -Infinity;
  }

  async #close(deadlineMs: number): Promise<void> {
    const { clock } = this.deps;
    const untilMs = clock.monotonicMs() + deadlineMs;
    this.#leaving.abort();
    this.#report();
    this.#lock?.close();
    const leave = async (): Promise<void> => {
      const hadRuns = this.#runs.size > 0;
      await waitAtMost(clock, deadlineMs, this.#runs.idle());
      if (this.connection.state === 'up') {
        // Wait for the router to confirm that it has the last replies. Otherwise they could be lost unnoticed when the
        // connection closes, and their requests would run again.
        if (hadRuns && !this.#isReplaced) this.attachment.reportAgain();
        await this.attachment.confirmed(LEAVE_TIMEOUT_MS).catch(() => {});
      }
      const lingerMs = Math.min(untilMs, this.#lingersUntilMs) - clock.monotonicMs();
      if (lingerMs > 0) await sleep(clock, lingerMs);
      this.#isDetached = true;
      this.#slots.close();
      this.#blocking.close();
      if (this.#isReplaced) for (const id of this.#runs.unansweredIds()) this.#giveUp(id);
      else this.attachment.detach();
    };
    try {
      await Promise.all([leave(), this.#channel?.close(deadlineMs)]);
    } finally {
      this.#markEnded();
    }
  }
}
