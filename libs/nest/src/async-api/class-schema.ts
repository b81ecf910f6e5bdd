import { createRequire } from 'node:module';
import type { Type } from '@nestjs/common';
import type { JsonSchema } from '@trunkline/bus';
import { transformerMetadata } from '../transformer-metadata.js';

/** Classes within classes deeper than this may be anything; so may a class within itself. */
const DEPTH_MAX = 16;
const DEFINITIONS = '#/definitions/';

/** What the class-validator decorators of a class say, as one JSON Schema. Classes are known by name: give two of them two. */
export function schemaOfClass(type: Type<object>): JsonSchema {
  // Only documents need it, so only they pay for loading it.
  const load = createRequire(import.meta.url);
  const { validationMetadatasToSchemas } = load(
    'class-validator-jsonschema',
  ) as typeof import('class-validator-jsonschema');
  type Storage = NonNullable<
    NonNullable<Parameters<typeof validationMetadatasToSchemas>[0]>['classTransformerMetadataStorage']
  >;
  const all: Readonly<Record<string, unknown>> = validationMetadatasToSchemas({
    classTransformerMetadataStorage: transformerMetadata() as unknown as Storage,
    refPointerPrefix: DEFINITIONS,
  });
  return (inlined(all[type.name], all, []) ?? { type: 'object' }) as JsonSchema;
}

function inlined(part: unknown, all: Readonly<Record<string, unknown>>, within: readonly string[]): unknown {
  if (Array.isArray(part)) return part.map((one) => inlined(one, all, within));
  if (typeof part !== 'object' || part === null) return part;
  const { $ref } = part as { $ref?: unknown };
  if (typeof $ref === 'string' && $ref.startsWith(DEFINITIONS)) {
    const name = $ref.slice(DEFINITIONS.length);
    if (within.includes(name) || within.length >= DEPTH_MAX) return { type: 'object' };
    return inlined(all[name], all, [...within, name]) ?? { type: 'object' };
  }
  return Object.fromEntries(Object.entries(part).map(([key, value]) => [key, inlined(value, all, within)]));
}
