import { ApiError } from '@trunkline/kernel';
import { type AnyApi, type RequestOf, type ResponseOf, sharedWriter } from './api.js';
import { apiByKey } from './apis.js';
import { isInt32 } from './codec/hot.js';
import { READ_LIMITS, type ReadLimits, Reader } from './codec/reader.js';
import { errorCode } from './error-codes.js';
import { malformed } from './malformed.js';
import { ApiVersions } from './messages/18-api-versions.js';
import { RequestHeader, ResponseHeader } from './messages/headers.js';
import type { Decoded, Encodable } from './schema.js';

/** The size of a frame's int32 length prefix. */
export const FRAME_SIZE_BYTES = 4;

/** A request with a decoded header and an undecoded body. */
export interface ReceivedRequest {
  readonly api: AnyApi;
  readonly apiVersion: number;
  readonly correlationId: number;
  /** Untrusted input from the client. */
  readonly clientId: string | null;
  /** A reader positioned at the start of the body. */
  readonly body: Reader;
}

/** Flexible requests use header version 2, which has a tag section. */
export function requestHeaderVersion(api: AnyApi, apiVersion: number): 1 | 2 {
  return apiVersion >= api.flexibleFrom ? 2 : 1;
}

/** Flexible responses use header version 1, which has a tag section. ApiVersions never does (KIP-511). */
export function responseHeaderVersion(api: AnyApi, apiVersion: number): 0 | 1 {
  return api.key !== ApiVersions.key && apiVersion >= api.flexibleFrom ? 1 : 0;
}

/**
 * Decodes the request header from a frame without its size prefix.
 *
 * Throws MALFORMED for an invalid header, or UNSUPPORTED_VERSION for an unknown API key. It does not check the API
 * version: the broker knows which versions it serves, and responds to ApiVersions in any version (KIP-511).
 */
export function decodeRequestHeader(frame: Uint8Array, limits: ReadLimits = READ_LIMITS): ReceivedRequest {
  const body = new Reader(frame, 'request header', limits);
  const key = body.int16();
  const apiVersion = body.int16();
  const api = apiByKey(key);
  if (api === undefined) throw new ApiError('UNSUPPORTED_VERSION', `unknown API key ${key}`);
  const headerVersion = requestHeaderVersion(api, apiVersion);
  const correlationId = body.int32();
  const length = body.int16();
  const clientId = length < 0 ? null : body.text(length);
  if (headerVersion === 2 && body.unsignedVarint() !== 0) {
    body.at = 0;
    RequestHeader.read(body, headerVersion); // Tags are rare, so let the generic reader skip them.
  }
  return { api, apiVersion, correlationId, clientId, body };
}

/** Decodes the body after a request header. Trailing bytes are ignored, as in Kafka. */
export function decodeRequestBody<A extends AnyApi>(api: A, apiVersion: number, body: Reader): RequestOf<A> {
  return api.request.read(body, apiVersion) as RequestOf<A>;
}

/** Encodes a response frame, including its size prefix, as a list of chunks. */
export function encodeResponse<A extends AnyApi>(
  api: A,
  apiVersion: number,
  correlationId: number,
  body: ResponseOf<A>,
): Uint8Array[] {
  if (!isInt32(correlationId)) throw malformed(`invalid correlation id ${correlationId}`);
  sharedWriter.begin();
  sharedWriter.int32(0);
  sharedWriter.int32(correlationId);
  if (responseHeaderVersion(api, apiVersion) === 1) sharedWriter.unsignedVarint(0);
  api.response.write(sharedWriter, apiVersion, body);
  return sharedWriter.finishFrame();
}

/** Encodes a request frame, including its size prefix, as a list of chunks. */
export function encodeRequest<A extends AnyApi>(
  api: A,
  apiVersion: number,
  header: { readonly correlationId: number; readonly clientId: string | null },
  body: Encodable<A['request']>,
): Uint8Array[] {
  const { correlationId, clientId } = header;
  if (!isInt32(correlationId)) throw malformed(`invalid correlation id ${correlationId}`);
  sharedWriter.begin();
  sharedWriter.int32(0);
  sharedWriter.int16(api.key);
  sharedWriter.int16(apiVersion);
  sharedWriter.int32(correlationId);
  if (clientId === null) sharedWriter.int16(-1);
  else sharedWriter.string(clientId, false);
  if (requestHeaderVersion(api, apiVersion) === 2) sharedWriter.unsignedVarint(0);
  api.request.write(sharedWriter, apiVersion, body);
  return sharedWriter.finishFrame();
}

/** Reads a response header and returns its correlation id. Throws MALFORMED. */
export function readResponseHeader(reader: Reader, api: AnyApi, apiVersion: number): number {
  const { at } = reader;
  const correlationId = reader.int32();
  if (responseHeaderVersion(api, apiVersion) === 0 || reader.unsignedVarint() === 0) return correlationId;
  reader.at = at;
  return ResponseHeader.read(reader, 1).correlationId;
}

/**
 * Reads the correlation id from a response frame without its size prefix. It identifies the request, and so the API.
 */
export function correlationIdOf(frame: Uint8Array): number {
  return new Reader(frame, 'response header').int32();
}

const UNSUPPORTED_VERSION = errorCode('UNSUPPORTED_VERSION');

/**
 * Decodes a response frame without its size prefix, for the API and version of the request.
 *
 * A broker that does not support the version of an ApiVersions request responds in version 0 with error 35, and such a
 * response is decoded as version 0.
 */
export function decodeResponse<A extends AnyApi>(
  api: A,
  apiVersion: number,
  frame: Uint8Array,
  limits: ReadLimits = READ_LIMITS,
): { readonly correlationId: number; readonly body: Decoded<A['response']> } {
  const reader = new Reader(frame, 'response header', limits);
  const correlationId = readResponseHeader(reader, api, apiVersion);
  return { correlationId, body: readResponseBody(reader, api, apiVersion) };
}

/** Reads the body that follows a response header, as {@link decodeResponse} describes. */
export function readResponseBody<A extends AnyApi>(reader: Reader, api: A, apiVersion: number): Decoded<A['response']> {
  const version = api.key === ApiVersions.key && isUnsupportedVersion(reader) ? 0 : apiVersion;
  return api.response.read(reader, version) as Decoded<A['response']>;
}

function isUnsupportedVersion(reader: Reader): boolean {
  const { at } = reader;
  const code = reader.int16();
  reader.at = at;
  return code === UNSUPPORTED_VERSION;
}
