import type { ControllerChannel } from '../../peers/controller-channel.js';
import type { ReleasedControllerChannel, ReleasedPeers } from './peers.js';
import { NodePeers } from '../../peers/node-peers.js';
import type { Peers } from '../../peers/peers.js';

/** Adapts an implementation of `ask`. Any member of it named `request` may serve another purpose. */
export function currentPeers(peers: Peers | ReleasedPeers): Peers {
  if (peers instanceof NodePeers || !('ask' in peers)) return peers;
  return {
    request: (nodeId, api, request, { connectionName, ...options }) =>
      peers.ask(nodeId, api, request, { ...options, lane: connectionName }),
    onLost: (listener) => peers.onLost(listener),
  };
}

/** Like {@link currentPeers}. */
export function currentControllerChannel(channel: ControllerChannel | ReleasedControllerChannel): ControllerChannel {
  if (!('ask' in channel)) return channel;
  return { request: (api, request, timeoutMs) => channel.ask(api, request, timeoutMs) };
}
