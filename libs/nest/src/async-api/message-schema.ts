import type { DescField, DescMessage, ScalarType } from '@bufbuild/protobuf';
import type { JsonSchema } from '@trunkline/bus';
import { protobuf } from '../protobuf.js';

/** Messages within messages deeper than this may be anything. */
const DEPTH_MAX = 16;

/** 64 bits are text in protobuf's JSON, since JavaScript's numbers do not hold them. */
const TEXTS = new Set(['STRING', 'BYTES', 'INT64', 'UINT64', 'SINT64', 'FIXED64', 'SFIXED64']);

/** A protobuf message as its JSON form has it. On the wire it is binary; no field is ever required. */
export function schemaOfMessage(message: DescMessage, depth = 0): JsonSchema {
  if (depth > DEPTH_MAX || message.typeName.startsWith('google.protobuf.')) return { title: message.typeName };
  const properties = message.fields.map((field) => [field.jsonName, schemaOfField(field, depth)] as const);
  return { type: 'object', title: message.typeName, properties: Object.fromEntries(properties) };
}

function schemaOfField(field: DescField, depth: number): JsonSchema {
  const one = (): JsonSchema => {
    if (field.message !== undefined) return schemaOfMessage(field.message, depth + 1);
    if (field.enum !== undefined) return { type: 'string', enum: field.enum.values.map(({ name }) => name) };
    return schemaOfScalar(field.scalar);
  };
  switch (field.fieldKind) {
    case 'list':
      return { type: 'array', items: one() };
    case 'map':
      return { type: 'object', additionalProperties: one() };
    case 'message':
    case 'enum':
    case 'scalar':
      return one();
  }
}

function schemaOfScalar(scalar: ScalarType | undefined): JsonSchema {
  const name = scalar === undefined ? 'STRING' : protobuf().ScalarType[scalar];
  if (TEXTS.has(name)) return { type: 'string' };
  if (name === 'BOOL') return { type: 'boolean' };
  return { type: name === 'DOUBLE' || name === 'FLOAT' ? 'number' : 'integer' };
}
