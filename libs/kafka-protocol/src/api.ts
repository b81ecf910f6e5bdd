import { ApiError } from '@trunkline/kernel';
import { type Read, compileReader } from './codec/compile-reader.js';
import { type Write, compileWriter } from './codec/compile-writer.js';
import type { HotCodec, HotWriter } from './codec/hot.js';
import { READ_LIMITS, type ReadLimits, Reader } from './codec/reader.js';
import { Writer } from './codec/writer.js';
import type { AnyType, Carries, Decoded, Encodable } from './schema.js';

/** A versioned schema: a request, a response, a header or a log record. */
export interface Message<T extends AnyType = AnyType> extends Carries<Decoded<T>, Encodable<T>> {
  readonly name: string;
  /** The first and last version. */
  readonly versions: readonly [first: number, last: number];
  /** The first version with compact lengths and tagged fields, or Infinity if there is none. */
  readonly flexibleFrom: number;
  readonly type: T;
  /** Reads one body at the reader's position. Throws MALFORMED, or UNSUPPORTED_VERSION outside `versions`. */
  read(reader: Reader, version: number): Decoded<T>;
  /**
   * Writes one body. Throws UNSUPPORTED_VERSION if this version cannot represent the value, or MALFORMED if none can.
   */
  write(writer: Writer, version: number, value: Encodable<T>): void;
}

/** A schema with the key that identifies its record type in the metadata log or a coordinator's log. */
export interface RecordMessage<T extends AnyType = AnyType> extends Message<T> {
  readonly key: number;
}

interface MessageOptions<T> {
  readonly name: string;
  readonly versions: readonly [first: number, last: number];
  readonly flexibleFrom: number;
  readonly type: T;
  readonly hot?: HotCodec<unknown, never> | undefined;
}

/** Defines a message. Each version is compiled on first use. */
export function message<T extends AnyType>(options: MessageOptions<T>): Message<T> {
  const { name, versions, flexibleFrom, type, hot } = options;
  const readHot = hot?.read;
  const writeHot = hot?.write as HotWriter<unknown> | undefined;
  const supportsHot = (version: number): boolean => version >= hot!.from && version <= versions[1];
  const readers: (Read | undefined)[] = [];
  const writers: (Write | undefined)[] = [];
  const assertVersion = (version: number): void => {
    if (Number.isInteger(version) && version >= versions[0] && version <= versions[1]) return;
    throw new ApiError('UNSUPPORTED_VERSION', `${name} has versions ${versions[0]} to ${versions[1]}, not ${version}`);
  };
  const compiledReader = (version: number): Read => {
    assertVersion(version);
    return (readers[version] = compileReader(type, version, version >= flexibleFrom));
  };
  const compiledWriter = (version: number): Write => {
    assertVersion(version);
    return (writers[version] = compileWriter(type, version, version >= flexibleFrom, name));
  };
  const definition: Omit<Message<T>, keyof Carries<unknown, unknown>> = {
    name,
    versions,
    flexibleFrom,
    type,
    read: (reader, version) => {
      reader.what = name;
      if (readHot !== undefined && supportsHot(version)) {
        const { at, left, enclosingTextBytes } = reader;
        const value = readHot(reader, version);
        if (value !== undefined) return value as Decoded<T>;
        reader.rewind(at, left);
        reader.enclosingTextBytes = enclosingTextBytes;
      }
      return (readers[version] ?? compiledReader(version))(reader) as Decoded<T>;
    },
    write: (writer, version, value) => {
      if (writeHot !== undefined && supportsHot(version) && writeHot(writer, version, value)) return;
      (writers[version] ?? compiledWriter(version))(writer, value);
    },
  };
  return definition as Message<T>;
}

/** Defines a log record type. */
export function recordMessage<T extends AnyType>(options: MessageOptions<T> & { key: number }): RecordMessage<T> {
  return { ...message(options), key: options.key };
}

/** One Kafka API: its key, its name, and its request and response schemas. */
export interface Api<Request extends AnyMessage = AnyMessage, Response extends AnyMessage = AnyMessage> {
  readonly key: number;
  readonly name: string;
  readonly versions: readonly [first: number, last: number];
  /** The first flexible version of both request and response, or Infinity if there is none. */
  readonly flexibleFrom: number;
  readonly request: Request;
  readonly response: Response;
}

export type AnyMessage = Message;
export type AnyApi = Api;

/** A decoded request, in which every field is present. */
export type RequestOf<A extends AnyApi> = Decoded<A['request']>;
/** A response to encode, in which fields with a default may be omitted. */
export type ResponseOf<A extends AnyApi> = Encodable<A['response']>;

interface ApiOptions<Request extends AnyType, Response extends AnyType> {
  readonly key: number;
  readonly name: string;
  readonly versions: readonly [first: number, last: number];
  readonly flexibleFrom: number;
  readonly request: Request;
  readonly response: Response;
  readonly hotRequest?: HotCodec<Decoded<Request>, Encodable<Request>>;
  readonly hotResponse?: HotCodec<Decoded<Response>, Encodable<Response>>;
}

export function api<Request extends AnyType, Response extends AnyType>(
  options: ApiOptions<Request, Response>,
): Api<Message<Request>, Message<Response>> {
  const { key, name, versions, flexibleFrom, hotRequest, hotResponse } = options;
  return {
    key,
    name,
    versions,
    flexibleFrom,
    request: message({ name: `${name}Request`, versions, flexibleFrom, type: options.request, hot: hotRequest }),
    response: message({ name: `${name}Response`, versions, flexibleFrom, type: options.response, hot: hotResponse }),
  };
}

/** Encoding is synchronous, so all messages can share one writer. */
export const sharedWriter = new Writer();

/** Encodes a body, without header or size prefix, as a list of chunks. */
export function encodeBody<M extends AnyMessage>(message: M, version: number, value: Encodable<M>): Uint8Array[] {
  sharedWriter.begin();
  message.write(sharedWriter, version, value);
  return sharedWriter.finish();
}

/** Decodes a body that fills `bytes`. Throws MALFORMED if bytes are left over. */
export function decodeBody<M extends AnyMessage>(
  message: M,
  version: number,
  bytes: Uint8Array,
  limits: ReadLimits = READ_LIMITS,
): Decoded<M> {
  const reader = new Reader(bytes, message.name, limits);
  const value = message.read(reader, version);
  if (reader.remaining > 0) throw reader.refuse(`${reader.remaining} trailing bytes`);
  return value as Decoded<M>;
}
