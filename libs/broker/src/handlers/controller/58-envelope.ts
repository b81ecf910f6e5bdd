import { ApiError, concatBytes } from '@trunkline/kernel';
import type { MetadataManager } from '@trunkline/broker-metadata';
import {
  Envelope,
  MALFORMED,
  type ReceivedRequest,
  decodeRequestBody,
  decodeRequestHeader,
  encodeResponse,
  errorCode,
  FRAME_SIZE_BYTES,
} from '@trunkline/kafka-protocol';
import type { BrokerConfig } from '../../config/broker-config.js';
import { decodePrincipal } from '../../security/authentication/principal.js';
import { addressText } from '../../core/host-address.js';
import { type AnyHandler, handler, servedVersions } from '../../server/handler.js';
import type { RequestContext } from '../../server/request-context.js';
import { type ForwardedHandler, isForwarded } from './forwarded.js';
import { requestReadLimits } from '../../server/request-limits.js';

interface Dependencies {
  readonly config: BrokerConfig;
  readonly metadata: MetadataManager;
}

/**
 * Envelope (58), v0: a broker forwards a client's request to the active controller, which handles it as if the client
 * had sent it (KIP-590).
 *
 * The envelopes of a connection overlap, so that one slow change does not block those of other clients. Only
 * forwardable requests are accepted; others, including nested envelopes, get INVALID_REQUEST. A request without a
 * principal is the sending node's own.
 */
export function envelope<Inner>(handlers: readonly AnyHandler<Inner>[]): AnyHandler<Inner & Dependencies> {
  const inner = new Map(handlers.filter(isForwarded).map((one) => [one.api.key, one]));
  return handler<typeof Envelope, Inner & Dependencies>({
    api: Envelope,
    between: 'nodes',
    overlaps: true,
    handle: async ({ requestData, requestPrincipal, clientHostAddress }, components, context) => {
      if (!components.metadata.role.isActive)
        throw new ApiError('NOT_CONTROLLER', 'this node is not the active controller');
      const received = readable(() => decodeRequestHeader(requestData));
      const target = inner.get(received.api.key);
      if (target === undefined) throw new ApiError('INVALID_REQUEST', `${received.api.name} cannot be forwarded`);
      const clientHost = `/${addressText(clientHostAddress)}`;
      const { internal: _, ...outer } = context;
      const client = requestPrincipal === null ? context : { ...outer, principal: decodePrincipal(requestPrincipal) };
      const response = await buildResponse(target, received, components, { ...client, clientHost });
      return { responseData: response, errorCode: 0 };
    },
    failed: (_request, error) => ({ responseData: null, errorCode: errorCode(error.code) }),
  });
}

/** Returns the response frame with its header and without its size prefix. */
async function buildResponse<Inner>(
  target: ForwardedHandler<Inner>,
  { api, apiVersion, correlationId, clientId, body }: ReceivedRequest,
  components: Inner & Dependencies,
  envelopeContext: RequestContext,
): Promise<Uint8Array> {
  const [first, last] = servedVersions(target);
  if (apiVersion < first || apiVersion > last) {
    throw new ApiError('UNSUPPORTED_VERSION', `${api.name} supports versions ${first} to ${last}, got ${apiVersion}`);
  }
  const context = { ...envelopeContext, apiVersion, correlationId, clientId };
  body.limitTo(requestReadLimits(target, components.config.limits.requestHeapBytesMax));
  const request = readable(() => decodeRequestBody(api, apiVersion, body));
  let response: unknown;
  try {
    response = await target.decide(request, components, context);
  } catch (reason) {
    if (!(reason instanceof ApiError) || reason.code === 'NOT_CONTROLLER') throw reason;
    response = target.failed(request, reason, context);
  }
  return concatBytes(encodeResponse(api, apiVersion, correlationId, response as never)).subarray(FRAME_SIZE_BYTES);
}

/** A node, not the client, encoded a malformed inner request, so it gets an error and the connection stays open. */
function readable<T>(read: () => T): T {
  try {
    return read();
  } catch (reason) {
    if (!(reason instanceof ApiError) || reason.code !== MALFORMED) throw reason;
    throw new ApiError('INVALID_REQUEST', `the forwarded request is malformed: ${reason.detail}`, { cause: reason });
  }
}
