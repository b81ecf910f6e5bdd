export type JsonSchema = Readonly<Record<string, unknown>>;

/** The keywords that Trunkline adds to a schema. Validators ignore them. */
export const KEYWORD = {
  /** Why the schema does not say which values the codec accepts here. */
  undescribed: 'x-trunkline-undescribed',
  /** Marks an alternative of `anyOf` that the codec accepts although the contract does not declare it. */
  tolerated: 'x-trunkline-tolerated',
  /** The properties that senders must pass but the codec may not require, each as `default` or `unchecked`. */
  omissible: 'x-trunkline-omissible',
  /** Marks a field that documents without a schema version describe differently. */
  revised: 'x-trunkline-revised',
} as const;

const SCHEMA_KEYWORDS = new Set([
  'items',
  'additionalItems',
  'contains',
  'additionalProperties',
  'propertyNames',
  'allOf',
  'anyOf',
  'oneOf',
  'not',
  'if',
  'then',
  'else',
]);
const SCHEMA_MAP_KEYWORDS = new Set(['properties', 'patternProperties', 'dependencies', 'definitions', '$defs']);

/** A schema that also accepts `others`. Changes are still judged by the declared part. */
export function tolerating(declared: JsonSchema, others: JsonSchema): JsonSchema {
  return { anyOf: [declared, { ...others, [KEYWORD.tolerated]: true }] };
}

/** A schema that accepts any value, for this reason. */
export function undescribed(reason: string): JsonSchema {
  return { [KEYWORD.undescribed]: reason };
}

/** Copies a schema, and replaces the schemas that it directly contains. `name` is the key of one that is in a map. */
export function mapSubschemas(
  schema: JsonSchema,
  map: (subschema: JsonSchema, keyword: string, name?: string) => JsonSchema,
): JsonSchema {
  const mapped = (value: unknown, keyword: string, name?: string): unknown => {
    if (Array.isArray(value)) return value.map((item) => mapped(item, keyword, name));
    return isSchema(value) ? map(value, keyword, name) : value;
  };
  return mapValues(schema, (value, keyword) => {
    if (SCHEMA_KEYWORDS.has(keyword)) return mapped(value, keyword);
    if (!SCHEMA_MAP_KEYWORDS.has(keyword) || !isSchema(value)) return value;
    return mapValues(value, (item, name) => mapped(item, keyword, name));
  });
}

export function isSchema(value: unknown): value is JsonSchema {
  return typeof value === 'object' && value !== null && !Array.isArray(value);
}

function mapValues(object: JsonSchema, map: (value: unknown, key: string) => unknown): JsonSchema {
  return Object.fromEntries(Object.entries(object).map(([key, value]) => [key, map(value, key)]));
}
