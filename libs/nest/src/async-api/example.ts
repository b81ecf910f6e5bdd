import type { JsonSchema } from '@trunkline/bus';
import { isSchema } from '@trunkline/bus/internal';

const EXAMPLES_BY_FORMAT: Readonly<Record<string, string>> = {
  email: 'ada@example.com',
  'date-time': '2026-01-31T12:00:00.000Z',
  date: '2026-01-31',
  time: '12:00:00Z',
  uuid: '6f1c0f5e-3b0a-4d5e-9c1e-2f6a7b8c9d0e',
  uri: 'https://example.com',
  url: 'https://example.com',
  hostname: 'example.com',
  ipv4: '192.0.2.1',
  ipv6: '2001:db8::1',
};

/**
 * Returns a sample payload: the schema's own example, or else a value of the right types. Patterns are ignored. Returns
 * undefined if the schema has no type information.
 */
export function exampleOf(schema: JsonSchema): unknown {
  const { examples, example, default: defaultValue, const: constant, enum: enumValues, properties, items } = schema;
  for (const list of [examples, enumValues]) if (Array.isArray(list) && list.length > 0) return list[0];
  for (const given of [example, constant, defaultValue]) if (given !== undefined) return given;
  const other = alternatives(schema).find(({ type }) => type !== 'null');
  if (other !== undefined) return exampleOf(other);
  switch (firstType(schema)) {
    case 'object':
      return Object.fromEntries(
        Object.entries((properties ?? {}) as Readonly<Record<string, JsonSchema>>).map(([name, property]) => [
          name,
          exampleOf(property) ?? {},
        ]),
      );
    case 'array': {
      const item = isSchema(items) ? exampleOf(items) : undefined;
      return item === undefined ? [] : [item];
    }
    case 'string':
      return EXAMPLES_BY_FORMAT[String(schema['format'])] ?? 'text';
    case 'integer':
    case 'number':
      return numberOf(schema);
    case 'boolean':
      return true;
    case 'null':
      return null;
    default:
      return undefined;
  }
}

/** The alternatives of an `anyOf` or `oneOf` schema. */
export function alternatives({ anyOf, oneOf }: JsonSchema): readonly JsonSchema[] {
  const all: unknown = anyOf ?? oneOf;
  return Array.isArray(all) ? all.filter(isSchema) : [];
}

function firstType({ type, properties }: JsonSchema): unknown {
  if (type === undefined) return properties === undefined ? undefined : 'object';
  return Array.isArray(type) ? type.find((item) => item !== 'null') : type;
}

/** The number closest to 1 that is within the schema's limits. */
function numberOf({ minimum, exclusiveMinimum, maximum }: JsonSchema): number {
  const above = typeof exclusiveMinimum === 'number' ? exclusiveMinimum + 1 : -Infinity;
  const lowest = Math.max(above, typeof minimum === 'number' ? minimum : -Infinity);
  return Math.max(lowest, Math.min(1, typeof maximum === 'number' ? maximum : 1));
}
