import type { RelayLink } from '../peers/relay-link.js';
import type { Access } from '../authorization/access.js';
import type { CallChannel } from './call-channel.js';
import type { CloseReason } from './metrics.js';

/** A run of a subscription that waits for longer than its client asked, because it has nothing to send. */
export interface IdleRun {
  /** How often the client expects a sign of life. */
  readonly intervalMs: number;
  /** Whether the run is still waiting, and a new one would have nothing to send either. */
  isIdle(): boolean;
  /** Ends the wait, if it has not ended. */
  respond(): void;
}

/** The push mode of a connection, as handlers see it. */
export interface PushControls {
  readonly isOpen: boolean;
  /** How long an {@link IdleRun} may wait. */
  readonly idleWaitMs: number;
  open(windowBytes: number): void;
  /** Lists a subscription in idle frames until its current run responds. */
  addIdleRun(subscriptionId: number, run: IdleRun): void;
  addCredit(subscriptionId: number, bytes: number): void;
  stop(subscriptionId: number): void;
}

/** A client as the broker that relays its connection has identified it. */
export interface RelayedClient {
  readonly principal: string | undefined;
  readonly host: string;
  readonly listenerName: string;
}

/** The relay state of a connection, as the handlers of OpenRelay and AcceptRelay see it. Methods throw ApiError. */
export interface RelayControls {
  readonly isActive: boolean;
  readonly hasSpareSocket: boolean;
  /** The time since the connection was accepted. */
  readonly ageMs: number;
  /** Sends every later frame over this link. */
  forwardTo(link: RelayLink): void;
  /** Treats every later request as this client's. */
  assume(client: RelayedClient): void;
}

/** What the runs of one subscription share. */
export interface SubscriptionContext {
  /** Belongs to the handler. Undefined before the first run. */
  state: unknown;
  /** False when a run starts. The handler sets it before it responds if another run should follow. */
  repeats: boolean;
}

/** The information about a request that a handler gets in addition to its body. */
export interface RequestContext {
  readonly apiVersion: number;
  readonly correlationId: number;
  /** As the client sent it: untrusted, bounded, may be null. */
  readonly clientId: string | null;
  /** The peer's host, for `client_host` of groups: `/127.0.0.1`. */
  readonly clientHost: string;
  /** The listener on which the request arrived. Responses advertise addresses on this listener. */
  readonly listenerName: string;
  /**
   * The authenticated client: `User:alice`. In a forwarded request it is the original client, as is `clientHost`.
   * Default: `User:ANONYMOUS`.
   */
  readonly principal?: string | undefined;
  /** Absent if the connection needs no authentication. Only ApiVersions is handled before it has completed. */
  readonly login?: { readonly isAuthenticated: boolean } | undefined;
  /** Set if this node sends the request on its own behalf, without a connection. It is not subject to ACLs. */
  readonly internal?: true;
  /** The client's rights. The guard of the handler sets it, and only if the broker has an authorizer. */
  access?: Access | undefined;
  /** A counter that identifies the connection within this broker. */
  readonly connectionId: number;
  /** Aborted when the connection has closed, so that a parked request can be dropped. Its reason may be a `CloseReason`. */
  readonly closed: AbortSignal;
  /** The estimated heap that the request holds until its response. Absent if it did not come over a connection. */
  readonly heapBytes?: number;
  /** Absent if the request did not come over a connection. */
  readonly push?: PushControls | undefined;
  /** Absent if the request did not come over a connection. */
  readonly relay?: RelayControls | undefined;
  /** Absent if the request did not come over a connection. */
  readonly calls?: CallChannel | undefined;
  /** Set if this is a run of a subscription. `connectionId` and `closed` then belong to the subscription. */
  readonly subscription?: SubscriptionContext | undefined;
}

const SILENCE: readonly unknown[] = ['idle', 'stalled', 'slow-frame'] satisfies CloseReason[];

/** Whether the broker has closed the connection of a client that may only be blocked. */
export function wasClosedForSilence({ closed }: Pick<RequestContext, 'closed'>): boolean {
  return SILENCE.includes(closed.reason);
}
