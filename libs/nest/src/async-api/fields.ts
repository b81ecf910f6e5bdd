import type { JsonSchema } from '@trunkline/bus';
import { isSchema } from '@trunkline/bus/internal';
import { alternatives } from './example.js';

/** One row of a payload's description. */
export interface Field {
  /** For example `lines[].product`. Empty if the payload is not an object. */
  readonly path: string;
  readonly type: string;
  readonly isRequired: boolean;
  /** Further constraints, as readable text. */
  readonly rules: string;
}

/**
 * Lists every field of a payload, nested ones included, in schema order. The list is empty if the schema has no type
 * information.
 */
export function fieldsOf(schema: JsonSchema): readonly Field[] {
  const fields: Field[] = [];
  const add = (path: string, node: JsonSchema, isRequired: boolean): void => {
    const [inner, arraySuffix] = innermost(node);
    const { properties, required } = inner;
    const type = typeOf(node);
    const isRootObject = path === '' && isSchema(properties) && arraySuffix === '';
    if (!isRootObject && type !== 'anything') {
      const rules = [...new Set([node, inner])].map(rulesOf).filter((rendered) => rendered !== '');
      fields.push({ path, type, isRequired, rules: rules.join(', ') });
    }
    if (!isSchema(properties)) return;
    for (const [name, property] of Object.entries(properties)) {
      const prefix = path + arraySuffix;
      const isPropertyRequired = Array.isArray(required) && required.includes(name);
      if (isSchema(property)) add(prefix === '' ? name : `${prefix}.${name}`, property, isPropertyRequired);
    }
  };
  add('', schema, true);
  return fields;
}

/** Unwraps arrays and picks the first alternative that is an object. Also returns one `[]` for each unwrapped array. */
function innermost(schema: JsonSchema): readonly [inner: JsonSchema, lists: string] {
  const { items } = schema;
  if (isSchema(items)) {
    const [inner, arraySuffix] = innermost(items);
    return [inner, `[]${arraySuffix}`];
  }
  for (const alternative of alternatives(schema)) {
    const found = innermost(alternative);
    if (isSchema(found[0]['properties'])) return found;
  }
  return [schema, ''];
}

function typeOf(schema: JsonSchema): string {
  const { type, items, enum: enumValues, const: constant, properties } = schema;
  if (constant !== undefined) return JSON.stringify(constant);
  if (Array.isArray(enumValues)) return enumValues.map((value) => JSON.stringify(value)).join(' | ');
  const choices = alternatives(schema);
  if (choices.length > 0) return [...new Set(choices.map(typeOf))].join(' | ');
  if (isSchema(items)) return `${grouped(typeOf(items))}[]`;
  if (Array.isArray(type)) return type.join(' | ');
  if (typeof type === 'string') return type;
  return properties === undefined ? 'anything' : 'object';
}

function grouped(type: string): string {
  return type.includes(' | ') ? `(${type})` : type;
}

const RULES: readonly (readonly [keyword: string, say: (value: string) => string])[] = [
  ['format', (value) => value],
  ['pattern', (value) => `matches ${value}`],
  ['minimum', (value) => `≥ ${value}`],
  ['exclusiveMinimum', (value) => `> ${value}`],
  ['maximum', (value) => `≤ ${value}`],
  ['exclusiveMaximum', (value) => `< ${value}`],
  ['multipleOf', (value) => `a multiple of ${value}`],
  ['minLength', (value) => `length ≥ ${value}`],
  ['maxLength', (value) => `length ≤ ${value}`],
  ['minItems', (value) => `items ≥ ${value}`],
  ['maxItems', (value) => `items ≤ ${value}`],
  ['default', (value) => `default ${value}`],
  ['description', (value) => value],
];

function rulesOf(schema: JsonSchema): string {
  const rendered = RULES.flatMap(([keyword, render]) => {
    const value = schema[keyword];
    const isRedundant = keyword === 'pattern' && schema['format'] !== undefined;
    const isNoLimit = typeof value === 'number' && Math.abs(value) === Number.MAX_SAFE_INTEGER;
    if (value === undefined || isRedundant || isNoLimit) return [];
    return [render(typeof value === 'string' ? value : JSON.stringify(value))];
  });
  return rendered.join(', ');
}
