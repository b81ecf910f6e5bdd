import type { AnyApi } from '@trunkline/protocol';
import type { BrokerComponents } from '../../components.js';
import type { BrokerStats, QuorumStats } from '../../metrics/broker-stats.js';
import type { PartitionStats } from '../../metrics/partition-stats.js';
import type { PeerRequest, PeerResponse } from '../../peers/peers.js';
import type { HandlerResponse } from '../../server/handler.js';

export {
  /** @deprecated Use `Purgatory`. */
  Purgatory as Delayed,
} from '../../replica/purgatory.js';

export {
  /** @deprecated Use `NO_RESPONSE`. */
  NO_RESPONSE as NO_ANSWER,
} from '../../server/handler.js';

/** @deprecated Use `BrokerComponents`. */
export type Parts = BrokerComponents;

/** @deprecated Use `BrokerStats`. */
export type Figures = BrokerStats;

/** @deprecated Use `QuorumStats`. */
export type QuorumFigures = QuorumStats;

/** @deprecated Use `PartitionStats`. */
export type PartitionFigures = PartitionStats;

/** @deprecated Use `HandlerResponse`. */
export type Answer<A extends AnyApi> = HandlerResponse<A>;

/** @deprecated Use `PeerRequest`. */
export type Asked<A extends AnyApi> = PeerRequest<A>;

/** @deprecated Use `PeerResponse`. */
export type Told<A extends AnyApi> = PeerResponse<A>;

export type {
  AskPeer,
  /** @deprecated Implement `request` instead of `ask`. */
  ReleasedControllerChannel as ControllerChannel,
  /** @deprecated Implement `request` instead of `ask`. */
  ReleasedPeers as Peers,
} from './peers.js';
