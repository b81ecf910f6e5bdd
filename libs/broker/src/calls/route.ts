import type { CallRouter, ClosedFrame } from '@trunkline/call-router';
import type { Uuid } from '@trunkline/kernel';

/** The router of a call on this broker, with the connections that have opened it. */
export interface Route {
  readonly router: CallRouter;
  readonly topicId: Uuid;
  readonly peers: Set<RoutePeer>;
  /** The limits on a key and body together. They follow the config. */
  requestBytesMax: number;
  replyBytesMax: number;
}

/** Why a broker does not route a call, and which broker does. */
export type RouteRejection = Omit<ClosedFrame, 'kind' | 'call'>;

/** A connection as the host of the routers sees it. */
export interface RoutePeer {
  /** Writes the frames that it was sent. */
  flush(): void;
  /** The ACLs have changed. */
  reauthorize(route: Route): void;
  routeClosed(route: Route, rejection: RouteRejection): void;
}
