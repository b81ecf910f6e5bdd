import { isDeepStrictEqual } from 'node:util';
import { HEADER, headerText } from '@trunkline/bus';
import { bytesEqual, fromUtf8 } from '@trunkline/kernel';
import { unquoted } from '../core/copied-text.js';
import { asBuffer } from '../payloads/bytes-view.js';
import type { PayloadDecoder, StoredMessage } from '../payloads/decoder.js';
import { MAX_DECODED_BYTES } from '../payloads/payload-view.js';
import { isRoundedByParsing, protobufType } from '../payloads/protobuf.js';
import { shownTextSearch } from '../payloads/shown-text.js';
import type { Matcher } from '../scan/window-reader.js';
import type { MessageFilter, NamedValue } from './filter.js';
import { hasField, parseJson } from './json-fields.js';

const PROTOBUF = Buffer.from('/protobuf');
const BACKSLASH = Buffer.from('\\');
const UNICODE_ESCAPE = Buffer.from('\\u');
const NO_HEADERS = new Map<string, Uint8Array>();

type Codecs = Pick<PayloadDecoder, 'codecOf'>;

/** Builds the matcher of a filter. */
export function createMatcher(filter: MessageFilter, decoder: PayloadDecoder): Matcher {
  const stored = allConditions(filter, decoder);
  if (decoder.redaction === undefined) return stored;
  const shown = allConditions(filter, { codecOf: () => undefined });
  return {
    ...stored,
    matches: (message) => stored.matches(message) && shown.matches(decoder.searchable(message, message.channel)),
  };
}

/** Conditions that need no decoding are checked first. */
function allConditions(filter: MessageFilter, decoder: Codecs): Matcher {
  const { id, key, text, headers = [], fields = [], sinceMs = -Infinity, untilMs = Infinity } = filter;
  const conditions: Matcher[] = [];
  if (key !== undefined) conditions.push(either(keyIs, key, unquoted(key)));
  if (id !== undefined) conditions.push(either(idIs, id, unquoted(id)));
  conditions.push(...headers.map((header) => either(headerIs, header, unquotedPair(header))));
  if (text !== undefined) conditions.push(containsText(text, decoder));
  if (fields.length > 0) conditions.push(either((each) => fieldsAre(each, decoder), fields, fields.map(unquotedPair)));
  return {
    mayMatch: (channel, records) => conditions.every((each) => each.mayMatch(channel, records)),
    matches: (message) =>
      message.timestampMs >= sinceMs &&
      message.timestampMs < untilMs &&
      conditions.every((each) => each.matches(message)),
  };
}

/** Spaces and quotes around a value usually come from copying it, but a stored value may have them too. */
function either<Value>(matcherOf: (value: Value) => Matcher, typed: Value, cleaned: Value): Matcher {
  return isDeepStrictEqual(typed, cleaned) ? matcherOf(typed) : anyOf(matcherOf(typed), matcherOf(cleaned));
}

/** Matches if one of the two does. */
export function anyOf(first: Matcher, second: Matcher): Matcher {
  return {
    mayMatch: (channel, records) => first.mayMatch(channel, records) || second.mayMatch(channel, records),
    matches: (message) => first.matches(message) || second.matches(message),
  };
}

function unquotedPair({ name, value }: NamedValue): NamedValue {
  return { name: unquoted(name), value: value && unquoted(value) };
}

function idIs(id: string): Matcher {
  return anyHeaderIs([HEADER.ceId, HEADER.correlationId, HEADER.jobId], [id]);
}

/** Matches if one of these headers has one of these values. */
export function anyHeaderIs(names: readonly string[], values: readonly string[]): Matcher {
  const wanted = values.map((value) => Buffer.from(value));
  const isWanted = (value: Uint8Array | undefined): boolean =>
    value !== undefined && wanted.some((each) => bytesEqual(each, value));
  return {
    mayMatch: (_, records) => wanted.some((each) => records.includes(each)),
    matches: ({ headers }) => names.some((name) => isWanted(headers.get(name))),
  };
}

function keyIs(text: string): Matcher {
  const wanted = Buffer.from(text);
  return {
    mayMatch: (_, records) => records.includes(wanted),
    matches: ({ key }) => key !== null && bytesEqual(key, wanted),
  };
}

function headerIs({ name, value }: NamedValue): Matcher {
  if (value !== undefined) return anyHeaderIs([name], [value]);
  return { mayMatch: (_, records) => records.includes(name), matches: ({ headers }) => headers.has(name) };
}

function containsText(text: string, decoder: Codecs): Matcher {
  const [wanted, isShownIn] = [Buffer.from(text), shownTextSearch(text)];
  // Spacing and short escapes do not change these words, so bytes that lack one need not be decoded.
  const words = text.split(/[\s{}[\],:"\\/]+/).map((word) => Buffer.from(word));
  const mayBeIn = (bytes: Buffer): boolean =>
    words.every((word) => bytes.includes(word)) || bytes.includes(UNICODE_ESCAPE);
  const isIn = (bytes: Uint8Array | null): boolean =>
    bytes !== null &&
    mayBeIn(asBuffer(bytes)) &&
    (asBuffer(bytes).includes(wanted) || (bytes.byteLength <= MAX_DECODED_BYTES && isShownIn(fromUtf8(bytes))));
  return {
    mayMatch: (channel, records) => mayBeIn(records) || mayHoldProtobuf(channel, records, decoder),
    matches: (message) => {
      if (isIn(message.value) || isIn(message.key)) return true;
      for (const value of message.headers.values()) if (isIn(value)) return true;
      return isShownIn(protobufJson(message, decoder, false) ?? '');
    },
  };
}

function fieldsAre(fields: readonly NamedValue[], decoder: Codecs): Matcher {
  const conditions = fields.map(({ name, value }) => ({ path: name.split('.'), value }));
  const literals = conditions.flatMap(({ path, value }) => [
    ...(value === undefined ? [] : [value]),
    ...path.filter((name) => !/^\d+$/.test(name)),
  ]);
  // The closing quote keeps `order-7` from being found in `order-70`.
  const needles = literals.map((literal) => Buffer.from(mayBeUnquoted(literal) ? literal : `${literal}"`));
  const hasLargeInteger = fields.some(({ value = '' }) => isRoundedByParsing(value));
  // JSON may write any character as \uXXXX, and a few in a shorter way.
  const escape = literals.some((literal) => /["\\/\p{Cc}]/u.test(literal)) ? BACKSLASH : UNICODE_ESCAPE;
  const mayBeInJson = (bytes: Buffer): boolean =>
    needles.every((needle) => bytes.includes(needle)) || bytes.includes(escape);
  const jsonOf = ({ value }: StoredMessage): string | undefined =>
    value !== null && value.byteLength <= MAX_DECODED_BYTES && mayBeInJson(asBuffer(value))
      ? fromUtf8(value).replace(/^\uFEFF/, '')
      : undefined;
  return {
    mayMatch: (channel, records) => mayBeInJson(records) || mayHoldProtobuf(channel, records, decoder),
    matches: (message) => {
      const json = protobufJson(message, decoder, true) ?? jsonOf(message);
      if (json === undefined) return false;
      const payload = parseJson(json, hasLargeInteger);
      return conditions.every(({ path, value }) => hasField(payload, path, value));
    },
  };
}

function mayBeUnquoted(text: string): boolean {
  return !Number.isNaN(Number(text)) || ['true', 'false', 'null'].includes(text);
}

/** Protobuf stores no field names, and numbers in binary, so its raw bytes say nothing about its JSON form. */
function mayHoldProtobuf(channel: string, records: Buffer, decoder: Codecs): boolean {
  return records.includes(PROTOBUF) || decoder.codecOf({ channel, headers: NO_HEADERS })?.protobuf !== undefined;
}

/** Undefined unless the message is protobuf of an announced type. */
function protobufJson(message: StoredMessage, decoder: Codecs, withDefaults: boolean): string | undefined {
  const { value, headers } = message;
  const contentType = headerText(headers, HEADER.contentType) || undefined;
  if (contentType?.startsWith('application/protobuf') === false) return undefined;
  if (value === null || value.byteLength > MAX_DECODED_BYTES || headers.has(HEADER.claimSha256)) return undefined;
  const schema = decoder.codecOf(message)?.protobuf;
  try {
    return schema && protobufType(schema).toJson(value, withDefaults);
  } catch {
    return undefined;
  }
}
