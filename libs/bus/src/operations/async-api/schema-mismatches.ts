import type { JsonSchema } from '../../core/contracts/codec.js';

/** One reason why a value that the writer's schema allows fails the reader's schema. */
export interface SchemaMismatch {
  /** A dotted path; `payload` for the root. */
  readonly path: string;
  /** What the reader requires, such as `is required`. */
  readonly requirement: string;
}

/** Numeric bounds. With 1, the reader's bound must not be higher than the writer's; with -1, it must not be lower. */
const BOUNDS = {
  minimum: 1,
  exclusiveMinimum: 1,
  minLength: 1,
  minItems: 1,
  maximum: -1,
  exclusiveMaximum: -1,
  maxLength: -1,
  maxItems: -1,
} as const;

/** Keywords that are compared literally: the reader's must equal the writer's or be absent. */
const EXACT_KEYWORDS = [
  'format',
  'pattern',
  'const',
  'not',
  'allOf',
  'anyOf',
  'oneOf',
  'multipleOf',
  'uniqueItems',
] as const;

const DEPTH_MAX = 32;

/** Lists what the reader rejects among the values that the writer may produce. Empty if it accepts them all. */
export function schemaMismatches(
  writer: JsonSchema,
  reader: JsonSchema,
  path = 'payload',
  depth = 0,
): readonly SchemaMismatch[] {
  if (depth > DEPTH_MAX) return [];
  const found: SchemaMismatch[] = [];
  const report = (requirement: string, at = path): void => void found.push({ path: at, requirement });
  const types = listOf(reader['type']);
  const writerTypes = listOf(writer['type']);
  const isAccepted = (type: unknown): boolean =>
    types.includes(type) || (type === 'integer' && types.includes('number'));
  if (types.length > 0 && (writerTypes.length === 0 || !writerTypes.every(isAccepted)))
    report(`must be ${types.join(' or ')}`);
  const values = reader['enum'];
  if (Array.isArray(values) && !(Array.isArray(writer['enum']) && writer['enum'].every((one) => values.includes(one))))
    report(`must be one of ${values.join(', ')}`);
  for (const [name, sign] of Object.entries(BOUNDS)) {
    const limit = reader[name];
    const writerLimit = writer[name];
    if (typeof limit === 'number' && !(typeof writerLimit === 'number' && sign * writerLimit >= sign * limit)) {
      report(`is limited to ${name} ${limit}`);
    }
  }
  for (const name of EXACT_KEYWORDS) {
    if (reader[name] !== undefined && JSON.stringify(reader[name]) !== JSON.stringify(writer[name]))
      report(`is constrained with a different ${name}`);
  }
  const given = listOf(writer['required']);
  for (const name of listOf(reader['required']))
    if (!given.includes(name)) report('is required', `${path}.${String(name)}`);
  const [known, sent] = [childrenOf(reader['properties']), childrenOf(writer['properties'])];
  for (const [name, child] of sent) {
    const wanted = known.get(name);
    if (wanted !== undefined) found.push(...schemaMismatches(child, wanted, `${path}.${name}`, depth + 1));
    else if (reader['additionalProperties'] === false) report('is not allowed', `${path}.${name}`);
  }
  const [items, itemsSent] = [reader['items'], writer['items']];
  if (isSchema(items))
    found.push(...schemaMismatches(isSchema(itemsSent) ? itemsSent : {}, items, `${path}[]`, depth + 1));
  return found;
}

function listOf(value: unknown): readonly unknown[] {
  return value === undefined ? [] : Array.isArray(value) ? value : [value];
}

function childrenOf(properties: unknown): ReadonlyMap<string, JsonSchema> {
  return new Map(
    isSchema(properties)
      ? Object.entries(properties).filter((entry): entry is [string, JsonSchema] => isSchema(entry[1]))
      : [],
  );
}

function isSchema(value: unknown): value is JsonSchema {
  return typeof value === 'object' && value !== null && !Array.isArray(value);
}
