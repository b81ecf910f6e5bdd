import { type JsonSchema, KEYWORD, isSchema } from '../../core/contracts/json-schema.js';
import { referenced } from './payload-schemas.js';

/** Schemas that all apply to one value. An empty list allows any value. */
export type Schemas = readonly JsonSchema[];

/**
 * One alternative of a schema, after `$ref`, `allOf`, `anyOf` and `oneOf` have been resolved. A value has this shape if
 * it matches all of `parts`.
 */
export interface Shape {
  readonly parts: Schemas;
  /** The JSON types that the shape allows. Unlike in JSON Schema, `number` here excludes integers. */
  readonly types: readonly string[];
  /** The allowed values as JSON, if the schema lists them. */
  readonly values: readonly string[] | undefined;
  readonly isTolerated: boolean;
}

const TYPES = ['string', 'integer', 'number', 'boolean', 'object', 'array', 'null'];
const NOTHING: JsonSchema = { type: [] };

/**
 * Expands schemas into their alternatives, and omits those that no value can match. `payload` is the root for `$ref`s.
 */
export function shapesOf(payload: JsonSchema, schemas: Schemas): readonly Shape[] {
  const all = (members: Schemas, ancestors: Schemas): Schemas[] =>
    members.reduce<Schemas[]>((left, member) => combine(left, expand(member, ancestors)), [[]]);
  const expand = (schema: JsonSchema, ancestors: Schemas): Schemas[] => {
    if (ancestors.includes(schema)) return [];
    const path = [...ancestors, schema];
    const { $ref, allOf, anyOf, oneOf } = schema;
    const target = typeof $ref === 'string' ? referenced(payload, $ref) : undefined;
    const choices = [anyOf, oneOf]
      .filter(Array.isArray)
      .map((list) => asSchemas(list).flatMap((one) => expand(one, path)));
    return [all(asSchemas([target, allOf].flat()), path), ...choices].reduce(combine, [[schema]]);
  };
  return all(schemas, [])
    .map(shapeOf)
    .filter(({ types }) => types.length > 0);
}

/** The values that the parts of a shape give to a keyword. */
export function keywordOf({ parts }: Pick<Shape, 'parts'>, keyword: string): unknown[] {
  return parts.map((part) => part[keyword]).filter((value) => value !== undefined);
}

/** The names in a keyword that is a map, such as `properties`. */
export function namesIn(shape: Shape, keyword: string): string[] {
  return [...new Set(keywordOf(shape, keyword).filter(isSchema).flatMap(Object.keys))];
}

/** The schemas of the property with this name. */
export function propertyOf({ parts }: Shape, name: string): Schemas {
  return parts.flatMap(({ properties, patternProperties, additionalProperties }) => {
    const matching = Object.entries(patternProperties ?? {}).filter(([pattern]) => matches(pattern, name));
    const own = isSchema(properties) && Object.hasOwn(properties, name) ? [properties[name]] : [];
    const listed = [...own, ...matching.map(([, schema]) => schema)];
    return asSchemas(listed.length > 0 ? listed : [additionalProperties]);
  });
}

/**
 * The schemas of the properties that a shape does not list by name: those that match `pattern`, or, without a
 * `pattern`, the `additionalProperties`.
 */
export function otherPropertiesOf({ parts }: Shape, pattern?: string): Schemas {
  const own = (patterns: unknown): unknown =>
    isSchema(patterns) && pattern !== undefined ? patterns[pattern] : undefined;
  return asSchemas(parts.map((part) => own(part['patternProperties']) ?? part['additionalProperties']));
}

/** The schemas of an array's element. */
export function itemOf({ parts }: Shape, index: number): Schemas {
  return asSchemas(
    parts.map(({ items, additionalItems }) => (Array.isArray(items) ? (items[index] ?? additionalItems) : items)),
  );
}

export function asSchemas(values: readonly unknown[]): Schemas {
  return values.map((value) => (value === true ? {} : value === false ? NOTHING : value)).filter(isSchema);
}

/** Whether `text` matches a JSON Schema `pattern`. False if JavaScript cannot compile the pattern. */
export function matches(pattern: string, text: string): boolean {
  try {
    return new RegExp(pattern, 'u').test(text);
  } catch {
    return false;
  }
}

export function typeOfJson(json: string): string {
  const value: unknown = JSON.parse(json);
  if (value === null) return 'null';
  return Array.isArray(value) ? 'array' : Number.isInteger(value) ? 'integer' : typeof value;
}

/** Whether a `not` only excludes types, as `{}` and `{ type: 'null' }` do. */
export function excludesTypes(negated: unknown): negated is JsonSchema {
  return isSchema(negated) && Object.keys(negated).every((keyword) => keyword === 'type');
}

function combine(left: Schemas[], right: Schemas[]): Schemas[] {
  return left.flatMap((first) => right.map((second) => [...new Set([...first, ...second])]));
}

function shapeOf(parts: Schemas): Shape {
  const lists = [...keywordOf({ parts }, 'enum'), ...keywordOf({ parts }, 'const').map((value) => [value])];
  const [first, ...others] = lists.filter(Array.isArray).map((list) => list.map((value) => JSON.stringify(value)));
  const values = first?.filter((value) => others.every((list) => list.includes(value)));
  const allows = ({ type: allowed = TYPES }: JsonSchema, type: string): boolean =>
    [allowed].flat().some((one) => one === type || (one === 'number' && type === 'integer'));
  const excluded = keywordOf({ parts }, 'not').filter(excludesTypes);
  const types = TYPES.filter((type) => values?.some((value) => typeOfJson(value) === type) ?? true).filter(
    (type) => parts.every((part) => allows(part, type)) && !excluded.some((part) => allows(part, type)),
  );
  return { parts, types, values, isTolerated: keywordOf({ parts }, KEYWORD.tolerated).length > 0 };
}
