import { createRequire } from 'node:module';
import type { DescMessage, Message } from '@bufbuild/protobuf';
import type { AnnouncedCodec } from '@trunkline/bus/engine';
import { explainMissingPeer, jsonTokens } from '@trunkline/kernel';
import { SCHEMA_WORK_MS, withTimeLimit } from '../core/time-limit.js';

type Protobuf = typeof import('@bufbuild/protobuf');
type WellKnownTypes = typeof import('@bufbuild/protobuf/wkt');

export type ProtobufSchema = NonNullable<AnnouncedCodec['protobuf']>;

/** Converts between a binary message and protobuf's canonical JSON. Conversions throw for invalid input. */
export interface ProtobufType {
  /** Fields with their default value are left out, unless `withDefaults` is set. */
  toJson(bytes: Uint8Array, withDefaults?: boolean, limitMs?: number): string;
  fromJson(text: string): Uint8Array;
  /** Indented JSON with the default value of each field. */
  example(): string;
}

const EXAMPLE_DEPTH = 2;
/** The number of fields in all nested messages of an example. */
const EXAMPLE_FIELDS = 500;
/** A payload that cannot expand to more values than this is decoded without the cost of a time limit. */
const UNTIMED_VALUES = 1_000_000;

/** Failures are cached too: a scan would otherwise repeat them for each message. */
const types = new WeakMap<ProtobufSchema, ProtobufType | { readonly failure: unknown }>();

/** Throws if `@bufbuild/protobuf` is not installed, or the descriptor set does not define the type. */
export function protobufType(schema: ProtobufSchema): ProtobufType {
  const type = types.getOrInsertComputed(schema, () => {
    try {
      return createType(schema);
    } catch (failure) {
      return { failure };
    }
  });
  if ('failure' in type) throw type.failure;
  return type;
}

function createType({ typeName, descriptorSet }: ProtobufSchema): ProtobufType {
  const { create, createFileRegistry, fromBinary, fromJsonString, toBinary, toJsonString, FileDescriptorSetSchema } =
    load();
  const registry = createFileRegistry(fromBinary(FileDescriptorSetSchema, Buffer.from(descriptorSet, 'base64')));
  const message = registry.getMessage(typeName);
  if (message === undefined) throw new Error(`the announced descriptor set does not define ${typeName}`);
  // Two bytes can encode an empty message, which is decoded with a value for each field of its type.
  const widest = [...registry].reduce(
    (most, type) => Math.max(most, type.kind === 'message' ? type.fields.length : 0),
    0,
  );
  return {
    example: () =>
      toJsonString(message, exampleOf(message, create), { registry, alwaysEmitImplicit: true, prettySpaces: 2 }),
    toJson: (bytes, withDefaults = false, limitMs = SCHEMA_WORK_MS) => {
      const decode = (): string =>
        toJsonString(message, fromBinary(message, bytes), { registry, alwaysEmitImplicit: withDefaults });
      return (bytes.byteLength / 2) * widest <= UNTIMED_VALUES ? decode() : withTimeLimit(limitMs, decode);
    },
    fromJson: (text) => {
      const rounded = [...jsonTokens(text)].find(isRoundedByParsing);
      if (rounded !== undefined) throw new RangeError(`${rounded} would be rounded; write it as "${rounded}"`);
      return toBinary(message, fromJsonString(message, text, { registry }));
    },
  };
}

/** A oneof and a well-known type stay unset. Other message fields are shown as far as the limits allow. */
function exampleOf(root: DescMessage, create: Protobuf['create']): Message {
  let fieldsLeft = EXAMPLE_FIELDS;
  const withFields = (type: DescMessage, depth: number): Message => {
    const nested = type.fields.flatMap((field) => {
      if (field.fieldKind !== 'message' || field.oneof !== undefined || depth === EXAMPLE_DEPTH) return [];
      if (field.message.typeName.startsWith('google.protobuf.') || field.message.fields.length > fieldsLeft) return [];
      fieldsLeft -= field.message.fields.length;
      return [[field.localName, withFields(field.message, depth + 1)] as const];
    });
    return create(type, Object.fromEntries(nested));
  };
  return withFields(root, 0);
}

/** Whether a JSON token is an integer that a JavaScript number cannot hold. */
export function isRoundedByParsing(token: string): boolean {
  return /^-?\d{16,40}$/.test(token) && !Number.isSafeInteger(Number(token));
}

function load(): Protobuf & Pick<WellKnownTypes, 'FileDescriptorSetSchema'> {
  try {
    const { FileDescriptorSetSchema } = createRequire(import.meta.url)('@bufbuild/protobuf/wkt') as WellKnownTypes;
    return { ...(createRequire(import.meta.url)('@bufbuild/protobuf') as Protobuf), FileDescriptorSetSchema };
  } catch (reason) {
    throw explainMissingPeer('@bufbuild/protobuf', "the console's protobuf support", reason);
  }
}
