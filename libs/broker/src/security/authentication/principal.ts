import { ApiError, concatBytes } from '@trunkline/kernel';
import { DefaultPrincipalData, decodeBody, encodeBody } from '@trunkline/kafka-protocol';
import type { RequestContext } from '../../server/request-context.js';

/** The principal of a client that has not authenticated. */
export const ANONYMOUS = 'User:ANONYMOUS';

/** The principal of a request, as ACLs and `super.users` spell it: `User:alice`. */
export function principalOf(context: Pick<RequestContext, 'principal'>): string {
  return context.principal ?? ANONYMOUS;
}

/** Encodes a principal for an Envelope request: a 16-bit version, then DefaultPrincipalData. */
export function encodePrincipal(principal: string): Uint8Array {
  const colon = principal.indexOf(':');
  const data = { type: principal.slice(0, colon), name: principal.slice(colon + 1), tokenAuthenticated: false };
  return concatBytes([Uint8Array.of(0, 0), ...encodeBody(DefaultPrincipalData, 0, data)]);
}

/** @throws {ApiError} `PRINCIPAL_DESERIALIZATION_FAILURE` if the bytes are not what {@link encodePrincipal} writes. */
export function decodePrincipal(bytes: Uint8Array): string {
  try {
    if (bytes[0] !== 0 || bytes[1] !== 0) throw new RangeError('unknown version');
    const { type, name } = decodeBody(DefaultPrincipalData, 0, bytes.subarray(2));
    return `${type}:${name}`;
  } catch (cause) {
    throw new ApiError('PRINCIPAL_DESERIALIZATION_FAILURE', 'the forwarded principal is malformed', { cause });
  }
}
