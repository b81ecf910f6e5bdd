import { ApiError, type NodeId } from '@trunkline/kernel';
import { endPointOf, type MetadataManager } from '@trunkline/broker-metadata';
import { AcceptRelay, OpenRelay, errorCode } from '@trunkline/kafka-protocol';
import type { BrokerConfig } from '../../config/broker-config.js';
import type { RelayDialer } from '../../peers/relay-dialer.js';
import { handler } from '../../server/handler.js';
import type { RelayControls, RequestContext } from '../../server/request-context.js';
import { RELAY_SETTING, clientRestriction, listenerRestriction } from './relay-policy.js';

interface Dependencies {
  readonly config: BrokerConfig;
  readonly metadata: MetadataManager;
  readonly relays: RelayDialer;
}

const OK = { errorCode: 0, errorMessage: null };

const failed = (_request: unknown, error: ApiError): { errorCode: number; errorMessage: string } => ({
  errorCode: errorCode(error.code),
  errorMessage: error.detail,
});

/**
 * OpenRelay (30060): connects the client to another broker. That broker sees the client's principal, address and
 * listener, and applies its own ACLs and quotas to each request.
 */
export const openRelay = handler<typeof OpenRelay, Dependencies>({
  api: OpenRelay,
  async handle({ nodeId }, components, context) {
    const { config, relays } = components;
    const { principal = null, clientHost, listenerName } = context;
    const relay = unusedRelayOf(context);
    rejectIf(listenerRestriction(config, listenerName));
    // A session outlives the removal of its user, but must not gain connections to further brokers.
    if (relay.ageMs > config.integer('trunkline.authentication.timeout.ms'))
      rejectIf('only a new connection can open a relay');
    if (nodeId === config.nodeId) throw new ApiError('INVALID_REQUEST', `this is broker ${nodeId}`);
    requireListener(components, nodeId, listenerName);
    if (relays.count >= config.integer(RELAY_SETTING) || !relay.hasSpareSocket)
      throw new ApiError('THROTTLING_QUOTA_EXCEEDED', `${RELAY_SETTING} or the file descriptor limit is reached`);
    relay.forwardTo(await relays.open({ nodeId, principal, host: clientHost.slice(1), listenerName }));
    return OK;
  },
  failed,
});

/** AcceptRelay (30061): the sending broker gives up its own identity on this connection, and takes a client's. */
export const acceptRelay = handler<typeof AcceptRelay, Dependencies>({
  api: AcceptRelay,
  between: 'nodes',
  handle({ nodeId, principal, host, listenerName }, components, context) {
    const { config } = components;
    const relay = unusedRelayOf(context);
    if (context.listenerName !== config.cluster.interBrokerListener)
      throw new ApiError('INVALID_REQUEST', 'AcceptRelay is served only on the inter-broker listener');
    if (nodeId !== config.nodeId) throw new ApiError('INVALID_REQUEST', `this is broker ${config.nodeId}`);
    requireListener(components, nodeId, listenerName);
    const client = { principal: principal ?? undefined, host, listenerName };
    rejectIf(listenerRestriction(config, listenerName));
    rejectIf(clientRestriction(config, client, context.clientHost.slice(1)));
    relay.assume(client);
    return OK;
  },
  failed,
});

function rejectIf(restriction: string | undefined): void {
  if (restriction !== undefined) throw new ApiError('POLICY_VIOLATION', restriction);
}

function unusedRelayOf({ relay, push }: RequestContext): RelayControls {
  if (relay === undefined) throw new ApiError('INVALID_REQUEST', 'a forwarded request cannot be relayed');
  if (relay.isActive || push?.isOpen === true)
    throw new ApiError('INVALID_REQUEST', 'the connection is already relayed or in push mode');
  return relay;
}

/** A client may be relayed only to a broker that the metadata of its listener advertises. */
function requireListener({ metadata }: Dependencies, nodeId: number, listenerName: string): void {
  const broker = metadata.image.brokers.get(nodeId as NodeId);
  if (broker === undefined || broker.fenced || endPointOf(broker, listenerName) === undefined)
    throw new ApiError('BROKER_NOT_AVAILABLE', `broker ${nodeId} is not available on the client's listener`);
}
