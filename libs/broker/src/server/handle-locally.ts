import { ApiError, concatBytes, invariant } from '@trunkline/kernel';
import { type AnyApi, decodeBody, encodeBody } from '@trunkline/kafka-protocol';
import type { PeerRequest, PeerResponse } from '../peers/peers.js';
import type { BrokerConfig } from '../config/broker-config.js';
import { type AnyHandler, servedVersions } from './handler.js';
import type { RequestContext } from './request-context.js';

/** The context of a local request, which has no connection. */
const LOCAL_CONTEXT: Omit<RequestContext, 'apiVersion' | 'listenerName'> = {
  correlationId: 0,
  clientId: null,
  clientHost: '/127.0.0.1',
  internal: true,
  connectionId: -1,
  closed: new AbortController().signal,
};

/**
 * Handles a request on this node by calling its handler, without a socket. The request and the response are encoded and
 * decoded once, so that they are exactly what another node would see.
 *
 * An ApiError of the handler becomes an error response.
 */
export async function handleLocally<A extends AnyApi, Components extends { readonly config: BrokerConfig }>(
  handlers: readonly AnyHandler<Components>[],
  components: Components,
  api: A,
  request: PeerRequest<A>,
): Promise<PeerResponse<A>> {
  const handler = handlers.find((one) => one.api.key === api.key);
  invariant(handler !== undefined, `this node has a handler for ${api.name}`);
  const version = servedVersions(handler)[1];
  const context: RequestContext = {
    ...LOCAL_CONTEXT,
    apiVersion: version,
    listenerName: components.config.cluster.interBrokerListener,
  };
  const requested = decodeBody(api.request, version, concatBytes(encodeBody(api.request, version, request)));
  let response: unknown;
  try {
    response = await handler.handle(requested, components, context);
  } catch (reason) {
    if (!(reason instanceof ApiError)) throw reason;
    response = handler.failed(requested, reason, context);
  }
  return decodeBody(
    api.response,
    version,
    concatBytes(encodeBody(api.response, version, response as never)),
  ) as PeerResponse<A>;
}
