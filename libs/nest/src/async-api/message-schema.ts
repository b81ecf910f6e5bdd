import type { DescField, DescMessage, ScalarType } from '@bufbuild/protobuf';
import type { JsonSchema } from '@trunkline/bus';
import { protobuf } from '../codecs/protobuf.js';

/** A message that is nested deeper than this is described by its name only. */
const DEPTH_MAX = 16;

/** Protobuf's JSON mapping writes 64-bit integers as strings, because a JavaScript number cannot hold them. */
const STRING_TYPES = new Set(['STRING', 'BYTES', 'INT64', 'UINT64', 'SINT64', 'FIXED64', 'SFIXED64']);

/** The schema of a protobuf message's JSON mapping. The wire format is binary, and no field is ever required. */
export function schemaOfMessage(message: DescMessage, depth = 0): JsonSchema {
  if (depth > DEPTH_MAX || message.typeName.startsWith('google.protobuf.')) return { title: message.typeName };
  const properties = message.fields.map((field) => [field.jsonName, schemaOfField(field, depth)] as const);
  return { type: 'object', title: message.typeName, properties: Object.fromEntries(properties) };
}

function schemaOfField(field: DescField, depth: number): JsonSchema {
  const element = (): JsonSchema => {
    if (field.message !== undefined) return schemaOfMessage(field.message, depth + 1);
    if (field.enum !== undefined) return { type: 'string', enum: field.enum.values.map(({ name }) => name) };
    return schemaOfScalar(field.scalar);
  };
  switch (field.fieldKind) {
    case 'list':
      return { type: 'array', items: element() };
    case 'map':
      return { type: 'object', additionalProperties: element() };
    case 'message':
    case 'enum':
    case 'scalar':
      return element();
  }
}

function schemaOfScalar(scalar: ScalarType | undefined): JsonSchema {
  const name = scalar === undefined ? 'STRING' : protobuf().ScalarType[scalar];
  if (STRING_TYPES.has(name)) return { type: 'string' };
  if (name === 'BOOL') return { type: 'boolean' };
  return { type: name === 'DOUBLE' || name === 'FLOAT' ? 'number' : 'integer' };
}
