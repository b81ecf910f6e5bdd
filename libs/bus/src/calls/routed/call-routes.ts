import { MessageEncoder, type RouterFrame, hasOwnBuffer } from '@trunkline/call-router';
import { withConditions } from '@trunkline/kernel';
import type { BusContext } from '../../core/context.js';
import type {
  CallLink,
  CallRouting,
  Deliver,
  Delivery,
  SubscriptionOptions,
  SubscriptionStatus,
} from '../../core/engine.js';
import type { TrunklineError } from '../../core/errors/error.js';
import { HEADER } from '../../core/messages/headers.js';
import { headerText } from '../../core/messages/message.js';
import { type AnyCall, RecordPolicy } from '../record-policy.js';
import { CallConnection } from './call-connection.js';
import { CallRecorder } from './call-recorder.js';
import { RecentReplies } from './recent-replies.js';
import type { SharedLimit } from './responder-slots.js';
import { RoutedCaller, type RoutedCallerDependencies } from './routed-caller.js';
import type { OutgoingRequest, ParentRequest, RequestRoute } from './routed-exchange.js';
import { RoutedSubscription, type RoutedSubscriptionDependencies } from './routed-subscription.js';
import { UnroutedMembers } from './unrouted-members.js';

interface RoutesDependencies extends Pick<
  BusContext,
  'engine' | 'clock' | 'logger' | 'limits' | 'instance' | 'record'
> {
  readonly onLateReply: RoutedCallerDependencies['onLateReply'];
}

/** This process's state for one call: its connection to the router, its caller, and its responder if it has one. */
interface RoutedCall {
  readonly connection: CallConnection;
  readonly caller: RoutedCaller;
  responder: RoutedSubscription | undefined;
}

/** Connects the callers and responders of a bus to the engine's routers, over one link. */
export class CallRoutes {
  readonly records: RecordPolicy;
  readonly #deps: RoutesDependencies & RoutedCallerDependencies & RoutedSubscriptionDependencies;
  readonly #calls = new Map<string, RoutedCall>();
  #link: CallLink | undefined;
  #isClosed = false;

  constructor(deps: RoutesDependencies) {
    this.records = new RecordPolicy(deps);
    const freeBody = (body: Uint8Array): void => {
      if (hasOwnBuffer(body)) this.#link?.free?.(body.buffer as ArrayBuffer);
    };
    this.#deps = {
      ...deps,
      freeBody,
      recorder: new CallRecorder(deps),
      recentReplies: new RecentReplies(deps.clock, freeBody),
      requestEncoder: new MessageEncoder(),
      replyEncoder: new MessageEncoder(),
    };
  }

  /** Whether the started engine has routers. */
  get isAvailable(): boolean {
    return !this.#isClosed && (this.#link !== undefined || this.#deps.engine.capabilities.calls !== undefined);
  }

  /**
   * Sends a request through its call's router. The call's channel must exist. Returns undefined if the request cannot
   * be routed, and must be published to that channel instead.
   */
  send(request: OutgoingRequest): RequestRoute | undefined {
    return this.#open(request.message.channel)?.caller.send(request);
  }

  /** Whether an overloaded router's requests may go through the call's channel, where a responder in another language can repeat them. */
  mayOverflow(call: AnyCall): boolean {
    return call.redeliver !== false && call.partitions !== 1 && this.records.allowsChannels(call);
  }

  /**
   * If the current code runs inside this process's handler for `call`, returns the request that it is handling. A
   * nested request to the same call can borrow that parent's slot.
   */
  parentIn(call: string): ParentRequest | undefined {
    const responder = this.#calls.get(call)?.responder;
    if (responder === undefined) return undefined;
    const handled = this.#deps.engine.capabilities.runtime.handling.current() as Delivery | undefined;
    if (handled === undefined || !responder.isRunning(handled)) return undefined;
    const id = headerText(handled.headers, HEADER.correlationId) ?? '';
    return { id, isRunning: () => responder.isRunning(handled) };
  }

  /**
   * Creates a responder's subscription, which the caller must then `open`. Returns undefined if the engine has no
   * routers.
   */
  readonly subscription = (
    options: SubscriptionOptions,
    deliver: Deliver,
    shared?: SharedLimit,
  ): RoutedSubscription | undefined => {
    const call = this.#open(options.channels[0]!);
    if (call === undefined) return undefined;
    const responder = new RoutedSubscription(this.#deps, call.connection, options, deliver, shared);
    if (call.responder?.isClosed === false) responder.replace(call.responder);
    void responder.ended.then(() => {
      if (call.responder === responder) call.responder = undefined;
    });
    return (call.responder = responder);
  };

  status(): Pick<SubscriptionStatus, 'state' | 'reason'> {
    // If the call has a responder here, that handler's own status reports the outage.
    const problems = Array.from(this.#calls.values(), (call) => (call.responder ? undefined : call.connection.problem));
    return withConditions({ state: 'running' }, problems);
  }

  async close(): Promise<void> {
    this.#isClosed = true;
    for (const { caller, connection } of this.#calls.values()) {
      caller.close();
      connection.change('unrouted');
    }
    this.#deps.recentReplies.close();
    this.#deps.recorder.flush();
    await this.#link?.close();
  }

  #open(name: string): RoutedCall | undefined {
    const known = this.#calls.get(name);
    if (known !== undefined || this.#isClosed) return known;
    const { engine, clock } = this.#deps;
    const routing = engine.capabilities.calls;
    if (routing === undefined) return undefined;
    const link = (this.#link ??= this.#connect(routing));
    const connection = new CallConnection(name, link, clock);
    const caller = new RoutedCaller(this.#deps, connection, new UnroutedMembers(name, routing, clock));
    const call = { connection, caller, responder: undefined };
    this.#calls.set(name, call);
    link.open(name);
    return call;
  }

  #connect(routing: CallRouting): CallLink {
    return routing.connect(this.#deps.instance, {
      up: (call) => this.#changed(call, 'up'),
      down: (call, error) => this.#changed(call, 'down', error),
      unrouted: (call) => this.#changed(call, 'unrouted'),
      receive: (frame) => this.#receive(frame),
    });
  }

  #changed(name: string, state: CallConnection['state'], error?: TrunklineError): void {
    const call = this.#calls.get(name);
    if (call === undefined || this.#isClosed) return;
    call.connection.change(state, error);
    if (call.responder?.isClosed === false) call.responder.attachment.connectionChanged();
    call.caller.connectionChanged();
  }

  #receive(frame: RouterFrame): void {
    const call = this.#calls.get(frame.call);
    if (call === undefined || this.#isClosed) return;
    const { caller } = call;
    const responder = call.responder?.isClosed === false ? call.responder : undefined;
    switch (frame.kind) {
      case 'reply':
        return caller.replied(frame);
      case 'refused':
        return caller.refused(frame.id, frame.reason);
      case 'presence':
        return caller.presence(frame.absentMs);
      case 'denied':
        return frame.id === '' ? responder?.attachment.denied(frame) : caller.denied(frame);
      case 'deliver':
        return responder?.deliver(frame, frame.isBorrowing ? caller.parentOf(frame.id) : undefined);
      case 'attached':
        return responder?.attachment.attached();
      case 'probe':
        return responder?.probe(frame);
      case 'abort':
        return responder?.abort(frame);
    }
  }
}
