import { HEADER, headerText } from '@trunkline/bus';
import type { AnnouncedCodec } from '@trunkline/bus/engine';
import { HIDDEN_REASONS, type ShownRecord } from '@trunkline/bus/internal';
import { asError, isJson, prettyJson } from '@trunkline/kernel';
import type { PayloadContent, PayloadView } from './api-types.js';
import { hexPrefix, utf8Prefix } from './bytes-view.js';
import { type ProtobufSchema, protobufType } from './protobuf.js';
import type { Redaction } from './redaction.js';

/** Parsing blocks the event loop, so a larger payload is shown as its first bytes. */
export const MAX_DECODED_BYTES = 2 * 1024 * 1024;

export type PayloadSource = Pick<ShownRecord, 'value' | 'headers' | 'hidden'>;

export interface PayloadOptions {
  /** The length at which the text is cut. */
  readonly maxLength: number;
  /** Leaves JSON as it was written, instead of indenting it. */
  readonly isCompact?: boolean;
  readonly redaction?: Redaction | undefined;
}

type Content = Omit<PayloadContent, 'bytes'>;

/** Decodes a payload with its codec, and falls back to JSON, text and hexadecimal. Never throws. */
export function payloadView(
  { value, headers, hidden }: PayloadSource,
  codec: AnnouncedCodec | undefined,
  options: PayloadOptions,
): PayloadView {
  if (hidden !== undefined) return { format: 'hidden', reason: HIDDEN_REASONS[hidden] };
  const sha256 = headerText(headers, HEADER.claimSha256);
  if (sha256 !== undefined) {
    const key = (headerText(headers, HEADER.ceDataRef) ?? '').slice(0, 1_024);
    const bytes = Number(headerText(headers, HEADER.claimBytes));
    return { format: 'claim', key, sha256: sha256.slice(0, 64), ...(Number.isSafeInteger(bytes) && { bytes }) };
  }
  if (value === null) return { format: 'tombstone' };
  if (headers.has(HEADER.isUndefined) && utf8Prefix(value, 5) === 'null') return { format: 'undefined' };
  const bytes = value.byteLength;
  if (headers.has(HEADER.recorded) && headers.has(HEADER.record))
    return {
      ...rawContent(value, options),
      bytes,
      note: "The payload is not stored. To see those of later requests and replies, set record: 'payloads' on the call.",
    };
  if (headers.has(HEADER.dropped))
    return { ...undecoded(value, options, 'The handler returned a result that could not be stored.'), bytes };
  const originalBytes = headerText(headers, HEADER.truncatedFrom);
  if (originalBytes !== undefined) {
    const note = `This dead letter holds only the beginning of a payload of ${Number(originalBytes)} bytes.`;
    return { ...undecoded(value, options, note), bytes };
  }
  const contentType = headerText(headers, HEADER.contentType) || codec?.contentType;
  return { ...decode(value, contentType, codec?.protobuf, options), bytes };
}

function decode(
  value: Uint8Array,
  contentType: string | undefined,
  schema: ProtobufSchema | undefined,
  options: PayloadOptions,
): Content {
  const raw = (note?: string): Content => undecoded(value, options, note);
  if (value.byteLength > MAX_DECODED_BYTES) return raw('Payloads over 2 MiB are not decoded.');
  if (contentType?.startsWith('application/protobuf') === true) {
    if (schema === undefined) return raw('No running service announces the schema of this protobuf message.');
    try {
      return { ...jsonContent(protobufType(schema).toJson(value), options), decodedAs: schema.typeName };
    } catch (reason) {
      return raw(`Not decoded as ${schema.typeName}: ${asError(reason).message}`);
    }
  }
  if (contentType?.startsWith('application/x-confluent-') === true) {
    return raw('This payload needs a schema registry, which the console does not query.');
  }
  if (contentType?.startsWith('text/') === true) {
    const content = rawContent(value, options);
    if (content.format !== 'text') return raw();
    return { ...content, text: options.redaction?.json(content.text) ?? content.text };
  }
  const text = utf8Prefix(value, MAX_DECODED_BYTES)?.replace(/^\uFEFF/, '');
  if (text !== undefined && isJson(text)) return jsonContent(text, options);
  return raw(isJsonType(contentType) && value.byteLength > 0 ? 'The payload is not valid JSON.' : undefined);
}

export function isJsonType(contentType: string | undefined): boolean {
  return /^[^;]*[/+]json\s*(;|$)/i.test(contentType?.slice(0, 200) ?? '');
}

function jsonContent(stored: string, { maxLength, isCompact = false, redaction }: PayloadOptions): Content {
  const json = redaction?.json(stored) ?? stored;
  const text = isCompact ? json : prettyJson(json, maxLength + 1);
  return { format: 'json', text: text.slice(0, maxLength), isTruncated: text.length > maxLength };
}

/** Fields cannot be found in bytes that are not decoded, so a redaction withholds all of them. */
function undecoded(value: Uint8Array, options: PayloadOptions, note: string | undefined): Content {
  if (options.redaction === undefined || value.byteLength === 0)
    return { ...rawContent(value, options), ...(note !== undefined && { note }) };
  const withheld = `${note ?? ''} The payload is withheld, because its fields cannot be redacted.`;
  return { format: 'text', text: '[withheld]', isTruncated: false, note: withheld.trim() };
}

function rawContent(value: Uint8Array, { maxLength }: PayloadOptions): Content {
  const text = utf8Prefix(value, maxLength);
  if (text !== undefined && !hasControlBytes(value.subarray(0, maxLength))) {
    return { format: 'text', text, isTruncated: value.byteLength > maxLength };
  }
  const maxBytes = Math.floor(maxLength / 2);
  return { format: 'hex', text: hexPrefix(value, maxBytes), isTruncated: value.byteLength > maxBytes };
}

/** Binary formats are often valid UTF-8. Tabs and line breaks do not count. */
function hasControlBytes(bytes: Uint8Array): boolean {
  return bytes.some((byte) => byte < 0x20 && byte !== 0x09 && byte !== 0x0a && byte !== 0x0d);
}
