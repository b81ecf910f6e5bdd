import type { DescFile, DescMessage, MessageInitShape, MessageShape } from '@bufbuild/protobuf';
import { TrunklineError } from '@trunkline/bus';
import { type Format, loadPeer } from '../format.js';
import type { ProtobufOptions, SchemaReference } from '../options.js';
import type { RegistryClient } from '../registry-client.js';
import { inContextOf } from '../subjects.js';
import { type MessageNode, candidatesAt, encodeIndexes, indexesOf, withoutMapEntries } from './message-indexes.js';
import { messagesOfDescriptor, messagesOfSource } from './message-tree.js';
import { TypeCheck } from './type-check.js';

type Protobuf = typeof import('@bufbuild/protobuf');
type WellKnownTypes = typeof import('@bufbuild/protobuf/wkt');

/** Imports that a registry knows without a reference. */
const BUILT_IN = /^(google\/protobuf|google\/type|confluent)\//;

const protobuf = (): Protobuf => loadPeer('@bufbuild/protobuf', 'protobuf()') as Protobuf;
const wellKnown = (): WellKnownTypes => loadPeer('@bufbuild/protobuf', 'protobuf()', '/wkt') as WellKnownTypes;

/** Protobuf through `@bufbuild/protobuf`. The writer's schema is used only to check the message's type. */
export function protobufFormat<Message extends DescMessage>(
  client: RegistryClient,
  message: Message,
  options: ProtobufOptions,
): Format<MessageShape<Message>, MessageInitShape<Message>> {
  const { create, fromBinary, toBinary } = protobuf();
  const { typeName, file } = message;
  if (options.countsMapEntries !== undefined && typeof options.countsMapEntries !== 'boolean') {
    throw new TrunklineError('MISUSE', 'countsMapEntries must be true or false');
  }
  const schema = options.source ?? serialized(file);
  const ownIndexes = writtenIndexes(schema, typeName);
  if (ownIndexes === undefined) throw new TrunklineError('MISUSE', `source does not declare the message ${typeName}`);
  return {
    schemaType: 'PROTOBUF',
    schema,
    recordName: typeName,
    ...(options.source === undefined && {
      references: (subject) => importsOf(client, file, { ...options, subject }, new Map()),
    }),
    needsStoredForm: followsMapEntry(schema, typeName),
    encoder: (stored) => {
      const indexes = stored === undefined ? ownIndexes : writtenIndexes(stored.schema, typeName);
      if (indexes === undefined) {
        throw new TrunklineError('ENCODE_FAILED', `the registered schema does not declare ${typeName}`);
      }
      return (value) => Buffer.concat([indexes, toBinary(message, create(message, value))]);
    },
    decoder: (writer) => {
      const stored = { messages: messagesOf(writer.schema), isDescriptor: isSerialized(writer.schema) };
      const check = new TypeCheck(
        stored,
        { typeName, messages: messagesOfDescriptor(file.proto) },
        options.countsMapEntries,
      );
      return (body, isOwn = false) => fromBinary(message, body.subarray(check.messageStart(body, isOwn)));
    },
  };
}

/** A registry accepts a file's descriptor in base64, as well as its text. */
function serialized(file: DescFile): string {
  // Generated code omits the list of imports from its descriptor, and protobuf-es restores it.
  return protobuf().toBinary(wellKnown().FileDescriptorProtoSchema, file.proto).toBase64();
}

function isSerialized(schema: string): boolean {
  return /^[A-Za-z0-9+/]+={0,2}$/.test(schema);
}

function messagesOf(schema: string): readonly MessageNode[] {
  if (!isSerialized(schema)) return messagesOfSource(schema);
  return messagesOfDescriptor(
    protobuf().fromBinary(wellKnown().FileDescriptorProtoSchema, Buffer.from(schema, 'base64')),
  );
}

/** Counts the messages that the schema spells out, as Confluent's Java client does. */
function writtenIndexes(schema: string, typeName: string): Uint8Array | undefined {
  const messages = messagesOf(schema);
  const isText = !isSerialized(schema);
  const indexes = indexesOf(isText ? withoutMapEntries(messages) : messages, typeName);
  return indexes && encodeIndexes(indexes, isText && candidatesAt(messages, indexes).length > 1);
}

/** A registry that normalizes schemas replaces declared map entries with map fields, which changes later indexes. */
function followsMapEntry(schema: string, typeName: string): boolean {
  if (!isSerialized(schema)) return schema.includes('map_entry');
  const messages = messagesOf(schema);
  return String(indexesOf(messages, typeName)) !== String(indexesOf(withoutMapEntries(messages), typeName));
}

/** An import without an entry in `references` is registered or looked up with its path as the subject, in the context of `options.subject`. */
async function importsOf(
  client: RegistryClient,
  file: DescFile,
  options: Omit<ProtobufOptions, 'subject'> & { readonly subject: string },
  known: Map<string, SchemaReference>,
): Promise<readonly SchemaReference[]> {
  const references: SchemaReference[] = [];
  for (const imported of file.dependencies) {
    const { name } = imported.proto;
    let reference = options.references?.find((each) => each.name === name) ?? known.get(name);
    if (reference === undefined && BUILT_IN.test(name)) continue;
    if (reference === undefined) {
      const nested = await importsOf(client, imported, options, known);
      const document = { schemaType: 'PROTOBUF', schema: serialized(imported), references: nested };
      const subject = inContextOf(options.subject, name);
      if (options.autoRegister !== false) await client.register(subject, document);
      reference = { name, subject: name, version: (await client.lookUp(subject, document)).version };
      known.set(name, reference);
    }
    references.push(reference);
  }
  return references;
}
