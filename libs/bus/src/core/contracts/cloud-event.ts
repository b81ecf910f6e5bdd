import { fromBase64, utf8 } from '@trunkline/kernel';
import { typeName, wrongType } from '../options/input-types.js';
import {
  type Codec,
  type UpgradableCodec,
  acceptsContentType,
  andThen,
  asSent,
  invalidPayload,
  isJsonType,
  json,
  text,
} from './codec.js';
import { toUncheckedJson } from './json-encoding.js';
import { KEYWORD } from './json-schema.js';
import { TrunklineError } from '../errors/error.js';

/** An event in the JSON format of CloudEvents 1.0. Further properties are its extension attributes. */
export interface CloudEvent<T> {
  readonly id: string;
  readonly source: string;
  readonly type: string;
  readonly subject?: string;
  /** In RFC 3339. */
  readonly time?: string;
  readonly data: T;
  readonly [attribute: string]: unknown;
}

type Attributes = Readonly<Record<string, unknown>>;

const JSON_CODEC = json<unknown>();
const TEXT_CODEC = text();

/**
 * CloudEvents in structured mode, where the value holds both the attributes and the data. `data` encodes, decodes and
 * validates the data.
 *
 * @example
 * export const Payments = topic('payments', cloudEvent(json<Payment>()), { external: true });
 */
export function cloudEvent<T, In = T, Sent = T>(
  data: UpgradableCodec<T, In, Sent>,
): UpgradableCodec<CloudEvent<T>, CloudEvent<In>, CloudEvent<Sent>> {
  if (typeof Reflect.get(Object(data), 'decode') !== 'function') throw wrongType('cloudEvent: data', 'a codec', data);
  if (data.earlierVersions !== undefined)
    throw new TrunklineError('MISUSE', 'cloudEvent: versioned must be outermost, as in versioned(cloudEvent(codec))');
  return {
    contentType: 'application/cloudevents+json',
    validates: true,
    accepts: isJsonType,
    encode: (event) => JSON_CODEC.encode({ specversion: '1.0', ...checked(event), ...encodeData(data, event.data) }),
    decode: Object.assign(eventDecoder(data), { asSent: eventDecoder(asSent(data)) }),
    jsonSchema: () => envelopeSchema(data),
    ...(data.forContract && { forContract: (context) => cloudEvent(data.forContract!(context)) }),
    ...(data.prepare && { prepare: () => data.prepare!() }),
    ...(data.problem && { problem: () => data.problem!() }),
  };
}

const REQUIRED = ['id', 'source', 'type'];

/** Drops the attributes that are null, which the format treats as absent. */
function checked(value: unknown): CloudEvent<unknown> {
  if (typeName(value) !== 'Object')
    throw invalidPayload([{ path: '', message: `a CloudEvent must be an object, got ${typeName(value)}` }]);
  const event = Object.fromEntries(
    Object.entries(value as Attributes).filter(([name, each]) => each !== null || name === 'data'),
  );
  const present = ['subject', 'time', 'datacontenttype'].filter((name) => event[name] !== undefined);
  const issues = [...REQUIRED, ...present]
    .filter((name) => typeof event[name] !== 'string' || (event[name] === '' && REQUIRED.includes(name)))
    .map((path) => ({ path, message: 'must be a non-empty string in a CloudEvent' }));
  if ((event['specversion'] ?? '1.0') !== '1.0') issues.push({ path: 'specversion', message: 'must be "1.0"' });
  if (issues.length > 0) throw invalidPayload(issues);
  return event as CloudEvent<unknown>;
}

function eventDecoder<T>(codec: Codec<T, never>): Codec<CloudEvent<T>>['decode'] {
  return (bytes) => {
    const { data_base64: binary, ...event } = checked(JSON_CODEC.decode(bytes));
    return andThen(decodeData(codec, event, binary ?? undefined), (data) => ({ ...event, data }));
  };
}

function encodeData<In>(codec: Codec<unknown, In>, data: In): Attributes {
  if (data === undefined && codec.decodeUndefined !== undefined) return {};
  const [bytes, datacontenttype] = [codec.encode(data), codec.contentType];
  if (isJsonType(datacontenttype)) return { datacontenttype, data: JSON_CODEC.decode(bytes) };
  if (datacontenttype.startsWith('text/')) return { datacontenttype, data: TEXT_CODEC.decode(bytes) };
  return { datacontenttype, data: undefined, data_base64: bytes.toBase64() };
}

function decodeData<T>(codec: Codec<T, never>, { data, datacontenttype }: Attributes, binary: unknown): T | Promise<T> {
  const type = typeof datacontenttype === 'string' ? datacontenttype : codec.contentType;
  if (!acceptsContentType(codec, type))
    throw new Error(`datacontenttype is ${type.slice(0, 100)}, but the contract expects ${codec.contentType}`);
  const decode = (bytes: Uint8Array): T | Promise<T> =>
    codec.needsOrigin === true
      ? codec.decode(bytes, datacontenttype === codec.contentType ? 'own' : 'foreign')
      : codec.decode(bytes);
  if (binary !== undefined) {
    const bytes = typeof binary === 'string' && data === undefined ? fromBase64(binary) : undefined;
    if (bytes === undefined) throw new Error('data_base64 must be base64, and cannot be combined with data');
    return decode(bytes);
  }
  if (data === undefined) {
    if (codec.decodeUndefined === undefined) throw new Error('the CloudEvent has no data');
    return codec.decodeUndefined();
  }
  if (typeof data === 'string' && !isJsonType(type)) return decode(utf8(data));
  if (isJsonType(type) || acceptsContentType(codec, JSON_CODEC.contentType)) return decode(toUncheckedJson(data));
  throw new Error(`the data is JSON, but the contract expects ${codec.contentType}`);
}

function envelopeSchema({ contentType, jsonSchema }: Codec<unknown, never>): Attributes {
  const schema = isJsonType(contentType) ? (jsonSchema?.() ?? {}) : {};
  // The references of a self-contained schema start at its root, which moves.
  const data: unknown = JSON.parse(JSON.stringify(schema).replaceAll('"$ref":"#', '"$ref":"#/properties/data'));
  const attributes = Object.fromEntries(REQUIRED.map((name) => [name, { type: 'string' }]));
  return {
    type: 'object',
    properties: { specversion: { const: '1.0' }, ...attributes, data },
    required: REQUIRED,
    [KEYWORD.omissible]: { specversion: 'default' },
  };
}
