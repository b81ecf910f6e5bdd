import { ApiError, type Clock, type NodeId, asError } from '@trunkline/kernel';
import { AcceptRelay, type RequestOf, errorName } from '@trunkline/kafka-protocol';
import type { PeerAddress, PeerNetwork } from './peer-network.js';
import { RelayLink } from './relay-link.js';

/** For connecting, and again for the login and AcceptRelay. Together they fit in a client's `connectTimeoutMs`. */
const STEP_TIMEOUT_MS = 2_000;

export interface RelayDialerOptions {
  readonly network: PeerNetwork;
  readonly clock: Clock;
  readonly addressOf: (nodeId: NodeId) => PeerAddress | undefined;
  readonly clientId: () => string;
}

/** Opens connections to other brokers on behalf of clients, one for each relayed connection. */
export class RelayDialer {
  /** The connections that are open or being opened. */
  count = 0;

  constructor(private readonly options: RelayDialerOptions) {}

  /** Resolves only after the other broker has replaced this node's identity with the client's. Rejects with an ApiError. */
  async open(client: RequestOf<typeof AcceptRelay>): Promise<RelayLink> {
    const { network, clock, addressOf, clientId } = this.options;
    let link: RelayLink | undefined;
    this.count += 1;
    try {
      const address = addressOf(client.nodeId as NodeId);
      if (address === undefined) throw new Error('its address is unknown');
      link = new RelayLink(await network.connect(address, STEP_TIMEOUT_MS), clientId(), () => (this.count -= 1));
      const timer = clock.after(STEP_TIMEOUT_MS, link.close);
      try {
        await network.loginFor?.(address)?.(link.request);
        const { errorCode, errorMessage } = await link.request(AcceptRelay, client);
        if (errorCode !== 0) throw new Error(errorMessage ?? errorName(errorCode));
      } finally {
        timer.cancel();
      }
      return link;
    } catch (cause) {
      if (link === undefined) this.count -= 1;
      else link.close();
      const detail = `cannot relay to broker ${client.nodeId}: ${asError(cause).message}`;
      throw new ApiError('BROKER_NOT_AVAILABLE', detail, { cause });
    }
  }
}
