import { createRequire } from 'node:module';
import type { Type } from '@nestjs/common';
import type { JsonSchema } from '@trunkline/bus';
import { transformerMetadata } from '../codecs/transformer-metadata.js';

/** A class that is nested deeper than this, or inside itself, is described as any object. */
const DEPTH_MAX = 16;
const DEFINITIONS = '#/definitions/';

/**
 * Converts the class-validator decorators of a class to one JSON Schema. Classes are identified by name, so names must
 * be unique.
 */
export function schemaOfClass(type: Type<object>): JsonSchema {
  // Loaded lazily, because only AsyncAPI documents need it.
  const load = createRequire(import.meta.url);
  const { validationMetadatasToSchemas } = load(
    'class-validator-jsonschema',
  ) as typeof import('class-validator-jsonschema');
  type Storage = NonNullable<
    NonNullable<Parameters<typeof validationMetadatasToSchemas>[0]>['classTransformerMetadataStorage']
  >;
  const schemas: Readonly<Record<string, unknown>> = validationMetadatasToSchemas({
    classTransformerMetadataStorage: transformerMetadata() as unknown as Storage,
    refPointerPrefix: DEFINITIONS,
  });
  return (inlineReferences(schemas[type.name], schemas, []) ?? { type: 'object' }) as JsonSchema;
}

function inlineReferences(
  node: unknown,
  schemas: Readonly<Record<string, unknown>>,
  ancestors: readonly string[],
): unknown {
  if (Array.isArray(node)) return node.map((item) => inlineReferences(item, schemas, ancestors));
  if (typeof node !== 'object' || node === null) return node;
  const { $ref } = node as { $ref?: unknown };
  if (typeof $ref === 'string' && $ref.startsWith(DEFINITIONS)) {
    const name = $ref.slice(DEFINITIONS.length);
    if (ancestors.includes(name) || ancestors.length >= DEPTH_MAX) return { type: 'object' };
    return inlineReferences(schemas[name], schemas, [...ancestors, name]) ?? { type: 'object' };
  }
  return Object.fromEntries(
    Object.entries(node).map(([key, value]) => [key, inlineReferences(value, schemas, ancestors)]),
  );
}
