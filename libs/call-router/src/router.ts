import { Deque, InFlightMap } from '@trunkline/kernel';
import type { CallPeer } from './call-peer.js';
import type { AttachFrame, FindFrame, PeerFrame, Refusal, ReplyFrame, RequestFrame } from './frames.js';
import { CALL_LIMITS } from './limits.js';
import type { QueueBudget } from './queue-budget.js';
import { type Destination, RequestQueue } from './request-queue.js';
import { type AttachedResponder, Responders } from './responders.js';
import { RoutedRequest } from './routed-request.js';
import { RunTimes } from './run-times.js';

export interface CallRouterOptions {
  /** The time from which the host would have known of any responder, such as when it became the call's leader. */
  readonly absentSinceMs: number;
  readonly budget: QueueBudget;
}

/**
 * Routes the requests of one call to the responders that are attached to it. It stores nothing: the caller owns a
 * request, and decides whether to send it again. All times are monotonic. The host validates and authorizes frames.
 */
export class CallRouter {
  readonly #requests = new InFlightMap<string, RoutedRequest>();
  readonly #orphans = new Set<RoutedRequest>();
  readonly #responders = new Responders();
  readonly #queue: RequestQueue;
  readonly #runTimes = new RunTimes();
  /**
   * The parent requests in whose slot a child is running, each with its other children that wait for that slot. A child
   * is a request that the parent's handler has sent to the same call.
   */
  readonly #lent = new Map<string, Deque<RoutedRequest>>();
  /**
   * The callers that are not reading their replies. More replies would make the host close their connections, so their
   * requests stay queued.
   */
  readonly #backedUp = new WeakSet<CallPeer>();
  /** Since when the call has had no responder. Undefined while one is present. */
  #absentSinceMs: number | undefined;
  /**
   * Until this time, requests with a key stay queued, because the responders of an earlier router are still attaching.
   */
  #keysHeldUntilMs: number | undefined;

  constructor(
    readonly call: string,
    options: CallRouterOptions,
  ) {
    this.#absentSinceMs = options.absentSinceMs;
    this.#queue = new RequestQueue(options.budget);
  }

  /** While true, the host calls {@link tick} every `CALL_LIMITS.tickMs`. */
  get needsTicks(): boolean {
    if (this.#queue.size > 0 || this.#orphans.size > 0 || this.#keysHeldUntilMs !== undefined) return true;
    return this.#responders.all.some(({ goneAtMs }) => goneAtMs !== undefined);
  }

  /** Whether the call has several responders and all of them are leaving, so that none takes requests yet. */
  get isHandingOver(): boolean {
    return this.#absentSinceMs !== undefined && this.#responders.all.length > 1;
  }

  get stats(): { readonly responders: number; readonly queued: number; readonly unanswered: number } {
    return { responders: this.#responders.all.length, queued: this.#queue.size, unanswered: this.#requests.size };
  }

  receive(peer: CallPeer, frame: PeerFrame, nowMs: number): void {
    if (frame.kind === 'request') return this.#request(peer, frame, nowMs);
    if (frame.kind === 'find') return this.#find(peer, frame, nowMs);
    if (frame.kind === 'cancel') return this.#cancel(peer, frame.id);
    if (frame.kind === 'attach') return this.#attach(peer, frame, nowMs);
    if (frame.kind === 'check')
      return peer.send({ kind: 'presence', call: this.call, absentMs: this.#absentMs(nowMs) });
    const responder = this.#responders.of(peer);
    if (responder === undefined) return;
    if (frame.kind === 'reply') return this.#reply(responder, frame, nowMs);
    if (frame.kind === 'claim') return this.#claim(responder, frame.id);
    if (frame.kind === 'detach') return this.#remove(responder, nowMs);
    const request = this.#heldBy(responder, frame.id);
    if (request !== undefined) this.#refuse(request, frame.hasStarted ? 'lost' : 'returned');
    this.#release(responder, frame.id, nowMs);
  }

  /**
   * Call this when a connection has closed. The requests that it sent are kept, because their caller may reconnect and
   * send `find`.
   */
  disconnect(peer: CallPeer, nowMs: number): void {
    const responder = this.#responders.of(peer);
    if (responder === undefined) return;
    responder.goneAtMs = nowMs + CALL_LIMITS.reattachMs;
    for (const id of responder.held.keys()) {
      const request = this.#heldBy(responder, id);
      // The wait for a claim is short, so that most of the request's time is left for another responder.
      if (request !== undefined)
        this.#orphan(request, Math.min(CALL_LIMITS.reattachMs, (request.deadlineMs - nowMs) / 4), nowMs);
      this.#release(responder, id, nowMs);
    }
  }

  /**
   * A responder is silent while the host receives nothing from it. It keeps its running requests, but gets no new ones,
   * and its keys move to other responders.
   */
  setSilent(peer: CallPeer, isSilent: boolean, nowMs: number): void {
    const responder = this.#responders.of(peer);
    if (responder === undefined || responder.isSilent === isSilent) return;
    responder.isSilent = isSilent;
    this.#respondersChanged(nowMs);
  }

  /** Call this when a peer's `isBackedUp` has become false. */
  drained(peer: CallPeer, nowMs: number): void {
    if (this.#backedUp.delete(peer)) return this.#reassign(nowMs);
    const responder = this.#responders.of(peer);
    if (responder !== undefined) this.#fill(responder, nowMs);
  }

  tick(nowMs: number): void {
    for (const orphan of this.#orphans) if (orphan.lostAtMs <= nowMs) this.#refuse(orphan, 'lost');
    for (const each of this.#responders.all) if ((each.goneAtMs ?? Infinity) <= nowMs) this.#remove(each, nowMs);
    if ((this.#keysHeldUntilMs ?? Infinity) <= nowMs) {
      this.#keysHeldUntilMs = undefined;
      this.#respondersChanged(nowMs);
    }
    for (const [destination, requests] of this.#queue.snapshot()) {
      const isServed = this.#slotsOf(destination) > 0;
      for (const request of requests) {
        if (isServed && this.#isTooLate(request, nowMs)) this.#refuse(request, 'overloaded');
        else if (request.deadlineMs <= nowMs) this.#end(request);
      }
    }
  }

  /** Returns the queued requests to their callers. Call this before the router is dropped. */
  close(): void {
    this.#refuseQueued('returned');
  }

  #request(peer: CallPeer, frame: RequestFrame, nowMs: number): void {
    const request = new RoutedRequest(frame.id, peer, frame.remainingMs, nowMs);
    const known = this.#requests.get(frame.id);
    if (known !== undefined) {
      if (known.owner !== peer.owner) return this.#deny(peer, frame.id);
      if (known.state !== 'orphaned') return void (known.caller = peer);
      this.#end(known);
    }
    this.#requests.set(frame.id, request);
    const destination = this.#destinationOf(request, frame);
    const chosen = destination === 'any' ? this.#responders.leastBusy() : destination;
    if (typeof chosen === 'object' && chosen.hasFreeSlot) return this.#start(request, frame, chosen, undefined, nowMs);
    const siblings = frame.parent === '' ? undefined : this.#lent.get(lenderOf(peer, frame));
    if (frame.parent !== '' && siblings === undefined && this.#borrow(request, frame, lenderOf(peer, frame), nowMs))
      return;
    if (siblings === undefined && this.#absentSinceMs !== undefined) return this.#refuse(request, 'absent');
    const slots = this.#slotsOf(destination);
    const isExempt = frame.isResent || siblings !== undefined || slots === 0;
    if (this.#queue.size === 0) this.#runTimes.backlogStarted(nowMs);
    const isAdmitted = isExempt || this.#runTimes.admits(frame.remainingMs, this.#queue.lengthFor(destination), slots);
    if (!isAdmitted || this.#isFull || !this.#queue.add(request, frame, destination)) {
      return this.#refuse(request, 'overloaded');
    }
    siblings?.push(request);
  }

  /** Starts a request in the slot of its parent, which waits for it. Returns false if that is not possible. */
  #borrow(request: RoutedRequest, frame: RequestFrame, lender: string, nowMs: number): boolean {
    const home = request.caller && this.#responders.of(request.caller);
    if (home === undefined) return false;
    const target = (frame.key === null ? undefined : this.#responders.ownerOf(frame.key)) ?? home;
    if (target.state === 'paused' || target.goneAtMs !== undefined || target.borrowing >= CALL_LIMITS.slotsMax) {
      return false;
    }
    if (!this.#lent.has(lender)) this.#lent.set(lender, new Deque());
    this.#start(request, frame, target, lender, nowMs);
    return true;
  }

  #start(
    request: RoutedRequest,
    { id, body }: RequestFrame,
    responder: AttachedResponder,
    lender: string | undefined,
    nowMs: number,
  ): void {
    this.#queue.remove(request);
    request.state = 'running';
    request.holder = responder;
    // A responder that has reconnected may still be running this request. It then recognizes the id.
    if (!responder.held.has(id)) {
      responder.held.set(id, { startedMs: nowMs, lender });
      if (lender !== undefined) responder.borrowing += 1;
    } else if (lender !== undefined) this.#passSlot(lender, nowMs);
    const remainingMs = Math.max(0, Math.ceil(request.deadlineMs - nowMs));
    const isBorrowing = lender !== undefined;
    responder.peer.send({ kind: 'deliver', call: this.call, id, owner: request.owner, remainingMs, isBorrowing, body });
  }

  #reply(responder: AttachedResponder, frame: ReplyFrame, nowMs: number): void {
    const request = this.#heldBy(responder, frame.id);
    if (request !== undefined) {
      this.#end(request);
      if (request.caller !== undefined) this.#forward(request.caller, frame, nowMs);
    }
    const startedMs = responder.held.get(frame.id)?.startedMs;
    if (startedMs !== undefined) this.#runTimes.add(nowMs - startedMs, nowMs);
    this.#release(responder, frame.id, nowMs);
  }

  #forward(caller: CallPeer, reply: ReplyFrame, nowMs: number): void {
    caller.send(reply);
    if (caller.isBackedUp !== true || this.#backedUp.has(caller)) return;
    this.#backedUp.add(caller);
    this.#reassign(nowMs);
  }

  #release(responder: AttachedResponder, id: string, nowMs: number): void {
    const held = responder.held.get(id);
    if (held === undefined) return;
    responder.held.delete(id);
    if (held.lender === undefined) return this.#fill(responder, nowMs);
    responder.borrowing -= 1;
    this.#passSlot(held.lender, nowMs);
  }

  /** Lends a parent's slot to its next child. */
  #passSlot(lender: string, nowMs: number): void {
    const siblings = this.#lent.get(lender);
    for (let next = siblings?.shift(); next !== undefined; next = siblings?.shift()) {
      if (next.frame !== undefined && this.#borrow(next, next.frame, lender, nowMs)) return;
    }
    this.#lent.delete(lender);
  }

  #fill(responder: AttachedResponder, nowMs: number): void {
    while (responder.hasFreeSlot) {
      const request = this.#queue.firstFor(responder);
      if (request === undefined) return;
      if (this.#isTooLate(request, nowMs)) this.#refuse(request, 'overloaded');
      else this.#start(request, request.frame!, responder, undefined, nowMs);
    }
  }

  #find(peer: CallPeer, { id, remainingMs }: FindFrame, nowMs: number): void {
    const known = this.#requests.get(id);
    if (known?.owner === peer.owner) {
      const wasHeld = known.state === 'queued' && this.#isHeld(known);
      known.caller = peer;
      if (wasHeld) this.#refuse(known, 'returned');
      return;
    }
    if (known !== undefined || this.#isFull) return peer.send({ kind: 'refused', call: this.call, id, reason: 'lost' });
    const request = new RoutedRequest(id, peer, remainingMs, nowMs);
    this.#requests.set(id, request);
    // A request with a short timeout must time out instead of running again while its responder reconnects.
    this.#orphan(request, Math.max(CALL_LIMITS.reattachMs, Math.min(CALL_LIMITS.findMs, remainingMs / 2)), nowMs);
    for (const responder of this.#responders.all) if (responder.goneAtMs === undefined) this.#probe(responder, request);
  }

  #claim(responder: AttachedResponder, id: string): void {
    const request = this.#requests.get(id);
    if (request?.state !== 'orphaned' || (request.holder ?? responder) !== responder) return;
    this.#orphans.delete(request);
    request.state = 'running';
    request.holder = responder;
    if (!responder.held.has(id)) responder.held.set(id, { startedMs: undefined, lender: undefined });
  }

  #cancel({ owner }: CallPeer, id: string): void {
    const request = this.#requests.get(id);
    if (request !== undefined && request.owner !== owner) return;
    if (request !== undefined) this.#end(request);
    for (const { held, peer } of this.#responders.all) {
      if (held.has(id)) peer.send({ kind: 'abort', call: this.call, id, owner });
    }
  }

  #attach(peer: CallPeer, frame: AttachFrame, nowMs: number): void {
    let responder = this.#responders.of(peer);
    const isNew = responder === undefined;
    if (responder === undefined) {
      responder = this.#responders.withId(peer.id);
      // The host may not have noticed yet that the responder's earlier connection has closed.
      if (responder !== undefined) this.disconnect(responder.peer, nowMs);
      if (frame.isResumed && this.#responders.all.length === 0) this.#keysHeldUntilMs = nowMs + CALL_LIMITS.reattachMs;
      responder ??= this.#responders.add(peer);
      responder.peer = peer;
      responder.goneAtMs = undefined;
      responder.isSilent = false;
      for (const id of frame.running) responder.held.set(id, { startedMs: undefined, lender: undefined });
    }
    const hasSameKeys = !isNew && (responder.state === 'leaving') === (frame.state === 'leaving');
    responder.slots = frame.slots;
    responder.state = frame.state;
    peer.send({ kind: 'attached', call: this.call });
    if (hasSameKeys) return this.#fill(responder, nowMs);
    if (isNew) for (const orphan of this.#orphans) this.#probe(responder, orphan);
    this.#respondersChanged(nowMs);
  }

  #remove(responder: AttachedResponder, nowMs: number): void {
    this.#responders.remove(responder);
    responder.state = 'leaving';
    for (const id of responder.held.keys()) {
      const request = this.#heldBy(responder, id);
      if (request !== undefined) this.#refuse(request, 'lost');
      this.#release(responder, id, nowMs);
    }
    this.#respondersChanged(nowMs);
  }

  #respondersChanged(nowMs: number): void {
    if (!this.#responders.isAnyPresent) {
      this.#absentSinceMs = nowMs;
      return this.#refuseQueued('absent');
    }
    this.#absentSinceMs = undefined;
    this.#reassign(nowMs);
  }

  #reassign(nowMs: number): void {
    this.#queue.reassign((request) => this.#destinationOf(request, request.frame!));
    for (const responder of this.#responders.all) this.#fill(responder, nowMs);
  }

  /**
   * For how long the call has had no responder, or -1 if it has one. The time counts from when the last leaving
   * responder has stopped, because its successor may start only then.
   */
  #absentMs(nowMs: number): number {
    if (this.#absentSinceMs === undefined) return -1;
    return this.#responders.all.length > 0 ? 0 : Math.max(0, Math.floor(nowMs - this.#absentSinceMs));
  }

  get #isFull(): boolean {
    return this.#queue.size + this.#orphans.size >= CALL_LIMITS.waitingMax;
  }

  #isHeld({ caller }: RoutedRequest): boolean {
    return caller !== undefined && this.#backedUp.has(caller);
  }

  #destinationOf(request: RoutedRequest, { key }: RequestFrame): Destination {
    if (this.#isHeld(request)) return 'unassigned';
    if (key === null) return 'any';
    return (this.#keysHeldUntilMs === undefined ? this.#responders.ownerOf(key) : undefined) ?? 'unassigned';
  }

  /**
   * The slots that serve a destination. Returns 0 if its requests wait for something other than a slot, such as the end
   * of a pause, which is not an overload.
   */
  #slotsOf(destination: Destination): number {
    if (destination === 'any') return this.#responders.servingSlots;
    return destination !== 'unassigned' && destination.isServing ? destination.slots : 0;
  }

  #isTooLate({ deadlineMs, timeoutMs }: RoutedRequest, nowMs: number): boolean {
    return deadlineMs - nowMs < this.#runTimes.neededMs(timeoutMs);
  }

  /** Returns the request if this responder holds it. No other responder may end a request. */
  #heldBy(responder: AttachedResponder, id: string): RoutedRequest | undefined {
    const request = this.#requests.get(id);
    return request?.holder === responder ? request : undefined;
  }

  #orphan(request: RoutedRequest, graceMs: number, nowMs: number): void {
    request.state = 'orphaned';
    request.lostAtMs = nowMs + graceMs;
    this.#orphans.add(request);
  }

  #probe(responder: AttachedResponder, { id, owner, holder }: RoutedRequest): void {
    if ((holder ?? responder) === responder) responder.peer.send({ kind: 'probe', call: this.call, id, owner });
  }

  #refuseQueued(reason: Refusal): void {
    for (const [, requests] of this.#queue.snapshot()) for (const request of requests) this.#refuse(request, reason);
  }

  #refuse(request: RoutedRequest, reason: Refusal): void {
    this.#end(request);
    request.caller?.send({ kind: 'refused', call: this.call, id: request.id, reason });
  }

  #deny(peer: CallPeer, id: string): void {
    const message = `${this.call}: another login has a pending request with the same correlation id`;
    peer.send({ kind: 'denied', call: this.call, id, code: 'ENGINE_REFUSED', message });
  }

  #end(request: RoutedRequest): void {
    if (request.state === 'orphaned') this.#orphans.delete(request);
    this.#queue.remove(request);
    this.#requests.delete(request.id);
    request.state = 'ended';
  }
}

function lenderOf(peer: CallPeer, { parent }: RequestFrame): string {
  return `${peer.id} ${parent}`;
}
