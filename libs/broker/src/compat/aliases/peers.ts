import type { NodeId } from '@trunkline/kernel';
import type { AnyApi } from '@trunkline/protocol';
import type { ControllerChannel } from '../../peers/controller-channel.js';
import type { PeerRequest, PeerRequestOptions, PeerResponse, Peers } from '../../peers/peers.js';

/** @deprecated Use `PeerRequestOptions`. */
export interface AskPeer extends Omit<PeerRequestOptions, 'connectionName'> {
  /** @deprecated Use `connectionName`. */
  readonly lane: string;
}

/** {@link Peers} as the first release defined it. Programs both call and implement it. */
export interface ReleasedPeers extends Pick<Peers, 'onLost'> {
  /** @deprecated Use `request`. */
  ask<A extends AnyApi>(nodeId: NodeId, api: A, request: PeerRequest<A>, options: AskPeer): Promise<PeerResponse<A>>;
}

/** {@link ControllerChannel} as the first release defined it. */
export interface ReleasedControllerChannel {
  /** @deprecated Use `request`. */
  ask: ControllerChannel['request'];
}
