import { ApiError, concatBytes } from '@trunkline/kernel';
import {
  type AnyApi,
  Envelope,
  FRAME_SIZE_BYTES,
  decodeResponse,
  encodeRequest,
  errorName,
} from '@trunkline/kafka-protocol';
import type { Forwarding } from '../server/forwarding.js';
import type { ControllerChannel } from '../peers/controller-channel.js';
import { encodePrincipal, principalOf } from '../security/authentication/principal.js';
import { addressBytes } from '../core/host-address.js';
import type { RequestContext } from '../server/request-context.js';

/** The longest timeout of a forwarded request, whatever the client's own timeout. */
const FORWARD_MS_MAX = 30_000;
/** The shortest timeout of a forwarded request, because finding the controller takes time. */
const FORWARD_MS_MIN = 1_000;

/** Forwards clients' requests to the active controller in Envelope requests (KIP-590). */
export class EnvelopeForwarding implements Forwarding {
  constructor(private readonly channel: ControllerChannel) {}

  /** Rejects with the envelope's error code as an ApiError, or with REQUEST_TIMED_OUT. */
  async forward(api: AnyApi, request: unknown, context: RequestContext): Promise<unknown> {
    const { apiVersion, correlationId, clientId, clientHost } = context;
    const frame = encodeRequest(api, apiVersion, { correlationId, clientId }, request as never);
    const envelope = {
      requestData: concatBytes(frame).subarray(FRAME_SIZE_BYTES),
      // Without a principal, the controller uses the one with which this node has authenticated.
      requestPrincipal: context.internal ? null : encodePrincipal(principalOf(context)),
      clientHostAddress: addressBytes(clientHost),
    };
    const { errorCode, responseData } = await this.channel.request(Envelope, envelope, limitOf(request));
    if (errorCode !== 0)
      throw new ApiError(errorName(errorCode), 'the active controller rejected the forwarded request');
    if (responseData === null) throw new ApiError('UNKNOWN_SERVER_ERROR', 'the active controller returned no response');
    return decodeResponse(api, apiVersion, responseData).body;
  }
}

/** The client's own timeout, if its request has one, within the bounds above. */
function limitOf(request: unknown): number {
  const timeoutMs: unknown = typeof request === 'object' && request !== null && Reflect.get(request, 'timeoutMs');
  if (typeof timeoutMs !== 'number' || timeoutMs <= 0) return FORWARD_MS_MAX;
  return Math.min(FORWARD_MS_MAX, Math.max(FORWARD_MS_MIN, timeoutMs));
}
