import { ApiError, concatBytes, invariant } from '@trunkline/kernel';
import { type AnyApi, decodeBody, encodeBody } from '@trunkline/protocol';
import type { Asked, Told } from '../peers/peers.js';
import type { Parts } from '../parts.js';
import { type AnyHandler, servedVersions } from './handler.js';
import type { RequestContext } from './request-context.js';

/** The context of a local request, which has no connection. */
const HERE: Omit<RequestContext, 'apiVersion' | 'listenerName'> = {
  correlationId: 0,
  clientId: null,
  clientHost: '/127.0.0.1',
  connectionId: -1,
  closed: new AbortController().signal,
};

/**
 * Handles a request on this node by calling its handler, without a socket. The request and the response are encoded and
 * decoded once, so that they are exactly what another node would see.
 *
 * An ApiError of the handler becomes an error response.
 */
export async function answerHere<A extends AnyApi>(
  handlers: readonly AnyHandler[],
  parts: Parts,
  api: A,
  request: Asked<A>,
): Promise<Told<A>> {
  const handler = handlers.find((one) => one.api.key === api.key);
  invariant(handler !== undefined, `this node has a handler for ${api.name}`);
  const version = servedVersions(handler)[1];
  const context: RequestContext = {
    ...HERE,
    apiVersion: version,
    listenerName: parts.config.cluster.interBrokerListener,
  };
  const asked = decodeBody(api.request, version, concatBytes(encodeBody(api.request, version, request)));
  let answer: unknown;
  try {
    answer = await handler.handle(asked, parts, context);
  } catch (reason) {
    if (!(reason instanceof ApiError)) throw reason;
    answer = handler.failed(asked, reason, context);
  }
  return decodeBody(api.response, version, concatBytes(encodeBody(api.response, version, answer as never))) as Told<A>;
}
