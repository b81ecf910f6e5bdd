import { ApiError, concatBytes } from '@trunkline/kernel';
import {
  type AnyApi,
  DefaultPrincipalData,
  Envelope,
  FRAME_SIZE_BYTES,
  decodeResponse,
  encodeBody,
  encodeRequest,
  errorName,
} from '@trunkline/protocol';
import type { Forwarding } from '../handlers/controller/forwarding.js';
import type { ControllerChannel } from '../peers/controller-channel.js';
import type { RequestContext } from '../server/request-context.js';

/** The longest timeout of a forwarded request, whatever the client's own timeout. */
const FORWARD_MS_MAX = 30_000;
/** The shortest timeout of a forwarded request, because finding the controller takes time. */
const FORWARD_MS_MIN = 1_000;

/** The principal of every request, because there is no authentication. */
const ANONYMOUS = concatBytes([
  Uint8Array.of(0, 0),
  ...encodeBody(DefaultPrincipalData, 0, { type: 'User', name: 'ANONYMOUS', tokenAuthenticated: false }),
]);

/** Forwards clients' requests to the active controller in Envelope requests (KIP-590). */
export class EnvelopeForwarding implements Forwarding {
  constructor(private readonly channel: ControllerChannel) {}

  /** Rejects with the envelope's error code as an ApiError, or with REQUEST_TIMED_OUT. */
  async forward(api: AnyApi, request: unknown, context: RequestContext): Promise<unknown> {
    const { apiVersion, correlationId, clientId, clientHost } = context;
    const frame = encodeRequest(api, apiVersion, { correlationId, clientId }, request as never);
    const envelope = {
      requestData: concatBytes(frame).subarray(FRAME_SIZE_BYTES),
      requestPrincipal: ANONYMOUS,
      clientHostAddress: addressBytes(clientHost),
    };
    const { errorCode, responseData } = await this.channel.ask(Envelope, envelope, limitOf(request));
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

/** Encodes `/127.0.0.1` as four bytes. Any host that is not IPv4 becomes 0.0.0.0. */
function addressBytes(clientHost: string): Uint8Array {
  const octets = clientHost.replace(/^\//, '').split('.').map(Number);
  const isFour = octets.length === 4 && octets.every((part) => part >= 0 && part <= 255);
  return isFour ? Uint8Array.from(octets) : new Uint8Array(4);
}
