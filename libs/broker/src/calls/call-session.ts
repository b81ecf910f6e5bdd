import {
  type AttachFrame,
  type CallPeer,
  type CallerFrame,
  type DeniedFrame,
  type FrameToBroker,
  type FrameToClient,
  MalformedBatchError,
  type PeerFrame,
  type ReplyFrame,
  type RouterFrame,
  payloadBytesOf,
  readToBroker,
} from '@trunkline/call-router';
import { type Clock, type Logger, asError } from '@trunkline/kernel';
import { errorCode } from '@trunkline/kafka-protocol';
import type { Access } from '../authorization/access.js';
import type { ClientQuotas } from '../quotas/client-quotas.js';
import type { CallTraffic, CallTransport } from '../server/call-channel.js';
import type { RequestContext } from '../server/request-context.js';
import { CallOutput } from './call-output.js';
import { callerDenial, inboxDenial, responderDenial } from './call-rights.js';
import type { CallRouters } from './call-routers.js';
import type { Route, RoutePeer, RouteRejection } from './route.js';

/** The most calls that one connection may have open. */
export const OPEN_CALLS_MAX = 10_000;
/** Silence is counted in checks, about one a second, so that time in which this broker was blocked does not count. */
const SILENT_AFTER_CHECKS = 10;
const CLOSED_AFTER_CHECKS = 60;
/** Stands for a reply that was too large. The router frees the slot and passes it on like any other body. */
const OVERSIZED_REPLY = new Uint8Array(0);

export interface CallSessionDependencies {
  readonly calls: CallRouters;
  readonly clock: Clock;
  readonly logger: Logger;
  readonly quotas?: ClientQuotas;
}

/** The call frames of one connection. It validates and authorizes them, and is the peer of their routers. */
export class CallSession implements CallTraffic, CallPeer, RoutePeer {
  readonly id: string;
  readonly owner: string;
  readonly #routers: CallRouters;
  readonly #access: Access | undefined;
  readonly #output: CallOutput;
  readonly #routes = new Map<string, Route>();
  /** The routes to which it is attached as a responder. */
  readonly #attached = new Set<Route>();
  #silentChecks = 0;
  #isFlushDue = false;
  #wasBackedUp = false;
  #isClosed = false;

  constructor(
    readonly linkId: string,
    private readonly transport: CallTransport,
    { principal, clientId, access }: Pick<RequestContext, 'principal' | 'clientId' | 'access'>,
    private readonly dependencies: CallSessionDependencies,
  ) {
    this.owner = principal ?? '';
    this.id = `${this.owner.length} ${this.owner} ${linkId}`;
    this.#routers = dependencies.calls;
    this.#access = access;
    this.#output = new CallOutput(transport, { principal, clientId }, dependencies.quotas);
  }

  get isBackedUp(): boolean {
    const { isBackedUp } = this.#output;
    this.#wasBackedUp ||= isBackedUp;
    return isBackedUp;
  }

  receive(batch: Uint8Array): void {
    const { clock, logger } = this.dependencies;
    const nowMs = clock.monotonicMs();
    let producedBytes = 0;
    try {
      this.heard();
      for (const frame of readToBroker(batch)) {
        if (frame.kind === 'request' || frame.kind === 'reply') producedBytes += payloadBytesOf(frame);
        this.#handle(frame, nowMs);
      }
      this.#output.chargeInput(producedBytes, () => clock.monotonicMs() - nowMs);
      this.#flushLater();
    } catch (reason) {
      const error = asError(reason);
      if (!(error instanceof MalformedBatchError)) logger.error(`could not route a call: ${error.stack}`);
      this.transport.drop(error instanceof MalformedBatchError ? 'refused-request' : 'defect', error.message);
    }
    this.#routers.flush();
  }

  send(frame: RouterFrame): void {
    const { counters } = this.#routers;
    if (frame.kind === 'reply' && frame.body === OVERSIZED_REPLY) {
      const message = `${frame.call}: the request has run, but its reply is larger than the broker accepts`;
      return this.#deny(frame, 'MESSAGE_TOO_LARGE', `${message}; see message.max.bytes`);
    }
    if (frame.kind === 'reply') counters.replies += 1;
    else if (frame.kind === 'refused') counters.refusals[frame.reason] += 1;
    else if (frame.kind === 'denied') counters.refusals.denied += 1;
    this.#write(frame);
  }

  flush(): void {
    this.#isFlushDue = false;
    if (!this.#isClosed) this.#output.flush();
  }

  heard(): void {
    const wasSilent = this.#silentChecks >= SILENT_AFTER_CHECKS;
    this.#silentChecks = 0;
    if (wasSilent) this.#updateRoutes((route, nowMs) => route.router.setSilent(this, false, nowMs));
  }

  checkSilence(): void {
    if (this.#routes.size === 0 || this.transport.isInProcess) return;
    this.#silentChecks += 1;
    if (this.#silentChecks === SILENT_AFTER_CHECKS) {
      this.#updateRoutes((route, nowMs) => route.router.setSilent(this, true, nowMs));
    } else if (this.#silentChecks > CLOSED_AFTER_CHECKS) {
      this.transport.drop('idle', `the client has sent no heartbeat for its calls for ${CLOSED_AFTER_CHECKS} s`);
    }
  }

  resume(): void {
    if (this.#isClosed) return;
    this.#output.flush();
    if (!this.#wasBackedUp) return;
    this.#wasBackedUp = false;
    this.#updateRoutes((route, nowMs) => route.router.drained(this, nowMs), this.#routes.values());
  }

  reauthorize(route: Route): void {
    if (this.#attached.has(route)) this.#mayRespond(route, this.dependencies.clock.monotonicMs());
  }

  routeClosed(route: Route, rejection: RouteRejection): void {
    const { call } = route.router;
    this.#routes.delete(call);
    this.#attached.delete(route);
    this.#write({ kind: 'closed', call, ...rejection });
  }

  close(): void {
    this.#isClosed = true;
    const nowMs = this.dependencies.clock.monotonicMs();
    for (const route of this.#routes.values()) this.#leave(route, nowMs);
    this.#routers.flush();
  }

  #handle(frame: FrameToBroker, nowMs: number): void {
    const { call } = frame;
    const route = this.#routes.get(call);
    if (frame.kind === 'request') this.#routers.counters.requests += 1;
    if (route === undefined) {
      // The notice that the route has closed is on its way.
      if (frame.kind === 'request') this.send({ kind: 'refused', call, id: frame.id, reason: 'returned' });
      else if (frame.kind === 'open') this.#open(call);
      return;
    }
    switch (frame.kind) {
      case 'request':
      case 'find':
      case 'cancel':
      case 'check':
        return this.#fromCaller(route, frame, nowMs);
      case 'reply':
        return this.#route(route, payloadBytesOf(frame) > route.replyBytesMax ? oversized(frame) : frame, nowMs);
      case 'oversized':
        return this.#route(route, oversized(frame), nowMs);
      case 'attach':
        return this.#attach(route, frame, nowMs);
      case 'detach':
        this.#attached.delete(route);
        return this.#route(route, frame, nowMs);
      case 'claim':
      case 'decline':
        return this.#route(route, frame, nowMs);
      case 'open':
      case 'close':
        this.#leave(route, nowMs);
        if (frame.kind === 'open') this.#open(call);
    }
  }

  #open(call: string): void {
    const reject = (code: 'TOPIC_AUTHORIZATION_FAILED' | 'POLICY_VIOLATION'): void =>
      this.#write({ kind: 'closed', call, errorCode: errorCode(code), leaderId: -1, leaderEpoch: -1 });
    if (this.#access?.check('Describe', 'Topic', call) !== undefined) return reject('TOPIC_AUTHORIZATION_FAILED');
    if (this.#routes.size >= OPEN_CALLS_MAX) return reject('POLICY_VIOLATION');
    const found = this.#routers.find(call);
    if (!('router' in found)) return this.#write({ kind: 'closed', call, ...found });
    this.#routes.set(call, found);
    found.peers.add(this);
    this.#write({ kind: 'opened', call });
  }

  #leave(route: Route, nowMs: number): void {
    this.#routes.delete(route.router.call);
    this.#attached.delete(route);
    route.peers.delete(this);
    route.router.disconnect(this, nowMs);
    this.#routers.watch(route);
  }

  #fromCaller(route: Route, frame: CallerFrame, nowMs: number): void {
    const denial = callerDenial(this.#access, frame.call) ?? inboxDenial(this.#access, frame);
    if (denial !== undefined) {
      if (frame.kind === 'request' || frame.kind === 'find') this.#deny(frame, 'ENGINE_REFUSED', denial);
      return;
    }
    const bytes = payloadBytesOf(frame);
    if (frame.kind !== 'request' || bytes <= route.requestBytesMax) return this.#route(route, frame, nowMs);
    const limit = `the topic's max.message.bytes (${route.requestBytesMax})`;
    this.#deny(frame, 'MESSAGE_TOO_LARGE', `topic ${frame.call}: a request of ${bytes} bytes exceeds ${limit}`);
  }

  #attach(route: Route, frame: AttachFrame, nowMs: number): void {
    if (!this.#mayRespond(route, nowMs)) return;
    this.#attached.add(route);
    this.#route(route, frame, nowMs);
  }

  /** Detaches a responder that lacks the rights, and notifies it. */
  #mayRespond(route: Route, nowMs: number): boolean {
    const { call } = route.router;
    const message = responderDenial(this.#access, call);
    if (message === undefined) return true;
    this.#attached.delete(route);
    this.#route(route, { kind: 'detach', call }, nowMs);
    this.#write({ kind: 'denied', call, id: '', code: 'ENGINE_REFUSED', message });
    return false;
  }

  #route(route: Route, frame: PeerFrame, nowMs: number): void {
    route.router.receive(this, frame, nowMs);
    this.#routers.watch(route);
  }

  #updateRoutes(update: (route: Route, nowMs: number) => void, routes: Iterable<Route> = this.#attached): void {
    const nowMs = this.dependencies.clock.monotonicMs();
    for (const route of routes) {
      update(route, nowMs);
      this.#routers.watch(route);
    }
    this.#routers.flush();
  }

  #deny({ call, id }: Pick<DeniedFrame, 'call' | 'id'>, code: DeniedFrame['code'], message: string): void {
    this.send({ kind: 'denied', call, id, code, message });
  }

  #write(frame: FrameToClient): void {
    if (this.#isClosed) return;
    this.#output.add(frame);
    this.#flushLater();
  }

  #flushLater(): void {
    if (this.#isFlushDue) return;
    this.#isFlushDue = true;
    this.#routers.flushLater(this);
  }
}

function oversized({ call, id }: Pick<ReplyFrame, 'call' | 'id'>): ReplyFrame {
  return { kind: 'reply', call, id, body: OVERSIZED_REPLY };
}
