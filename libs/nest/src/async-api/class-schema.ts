import type { JsonSchema } from '@trunkline/bus';
import { KEYWORD, undescribed } from '@trunkline/bus/internal';
import { DecodingRules } from '../codecs/decoding-rules.js';
import { orUndefined } from '../codecs/fields.js';
import { isPlainClass, validationsOf } from '../codecs/plain-classes.js';
import { transformerMetadata } from '../codecs/transformer-metadata.js';
import { fieldSchema } from './field-schema.js';
import { withSchemaDecorators } from './validator-schemas.js';

/** Converts the decorators of a class to one JSON Schema. Nested classes are inlined, unless they contain themselves. */
export function schemaOfClass(root: Function): JsonSchema {
  /** The schema of each class seen so far. The value is undefined while that class is still being described. */
  const schemas = new Map<Function, JsonSchema | undefined>();
  const recursive = new Map<Function, string>();
  const describe = (type: Function): JsonSchema => {
    if (!schemas.has(type)) schemas.set(type, undefined).set(type, objectSchema(type, describe));
    else if (type === root) return { $ref: '#' };
    else if (schemas.get(type) === undefined && !recursive.has(type))
      // Two classes may have the same name.
      recursive.set(type, `${type.name.replaceAll(/\W/g, '')}-${recursive.size + 1}`);
    return recursive.has(type) ? { $ref: `#/definitions/${recursive.get(type)}` } : schemas.get(type)!;
  };
  const schema = describe(root);
  if (recursive.size === 0) return schema;
  return {
    ...schema,
    definitions: Object.fromEntries([...recursive].map(([type, name]) => [name, schemas.get(type)])),
  };
}

function objectSchema(type: Function, describe: (type: Function) => JsonSchema): JsonSchema {
  if (isPlainClass(type)) return { type: 'object', ...undescribed(`${type.name} has no class-validator decorator`) };
  const instance = orUndefined(() => Reflect.construct(type, []) as object) ?? {};
  const fields = [...validationsOf(type).keys()]
    .filter((property) => transformerMetadata().findExcludeMetadata(type, property) === undefined)
    .map((property) => ({
      key: DecodingRules.of(type).keyOf(property),
      ...fieldSchema(type, instance, property, describe),
    }));
  const required = fields.filter(({ presence }) => presence === 'required').map(({ key }) => key);
  const omissible = fields.filter(({ presence }) => presence === 'default' || presence === 'unchecked');
  return {
    ...(required.length > 0 && { required }),
    ...(omissible.length > 0 && {
      [KEYWORD.omissible]: Object.fromEntries(omissible.map(({ key, presence }) => [key, presence])),
    }),
    ...withSchemaDecorators(type, new Map(fields.map(({ key, schema }) => [key, schema]))),
  };
}
