import { type Shape, excludesTypes, keywordOf, matches } from './schema-shapes.js';

/**
 * The direction of each numeric keyword. 1 marks a lower bound, which must not be higher in the reader's schema than in
 * the writer's. -1 marks an upper bound, which must not be lower.
 */
const NUMBER_BOUNDS = { minimum: 1, exclusiveMinimum: 1, maximum: -1, exclusiveMaximum: -1 };
const BOUNDS: Readonly<Record<string, Readonly<Record<string, number>>>> = {
  integer: NUMBER_BOUNDS,
  number: NUMBER_BOUNDS,
  string: { minLength: 1, maxLength: -1 },
  array: { minItems: 1, maxItems: -1 },
  object: { minProperties: 1, maxProperties: -1 },
};

/** Keywords that are compared literally: the writer must have each one that the reader has. */
const EXACT_KEYWORDS: Readonly<Record<string, readonly string[]>> = {
  integer: ['multipleOf'],
  number: ['multipleOf'],
  string: ['format', 'pattern'],
  array: ['uniqueItems', 'contains'],
  object: ['dependencies'],
};

/**
 * Lists the limits in the reader's schema, such as `maxLength`, that a value from the writer may violate. If the
 * writer's schema lists its values, `json` is the value to check.
 */
export function unmetLimits(writer: Shape, reader: Shape, type: string, json: string | undefined): string[] {
  const value: unknown = json === undefined ? undefined : JSON.parse(json);
  const bounds = Object.entries(BOUNDS[type] ?? {}).flatMap(([keyword, sign]) =>
    numbersOf(reader, keyword)
      .filter((limit) => !meetsBound(writer, type, value, keyword, sign, limit))
      .map((limit) => `is limited to ${keyword} ${limit}`),
  );
  const exact = [...(EXACT_KEYWORDS[type] ?? []), 'not', 'if', 'then', 'else']
    .filter((keyword) => !keywordOf(reader, keyword).every((wanted) => meetsExact(writer, value, keyword, wanted)))
    .map((keyword) => `is constrained with a different ${keyword}`);
  return [...bounds, ...exact];
}

export function numbersOf(shape: Shape, keyword: string): number[] {
  return keywordOf(shape, keyword).filter((value) => typeof value === 'number');
}

function meetsBound(
  writer: Shape,
  type: string,
  value: unknown,
  keyword: string,
  sign: number,
  limit: number,
): boolean {
  const isExclusive = keyword.startsWith('exclusive');
  const meets = (extreme: number): boolean =>
    isExclusive ? sign * extreme > sign * limit : sign * extreme >= sign * limit;
  if (typeof value === 'number') return meets(value);
  if (typeof value === 'string') return meets(Array.from(value).length);
  if (BOUNDS[type] !== NUMBER_BOUNDS) return [...numbersOf(writer, keyword), sign > 0 ? 0 : Infinity].some(meets);
  const nextInteger = (bound: number): number => sign * (Math.floor(sign * bound) + 1);
  return (
    numbersOf(writer, sign > 0 ? 'minimum' : 'maximum').some(meets) ||
    numbersOf(writer, sign > 0 ? 'exclusiveMinimum' : 'exclusiveMaximum').some(
      (bound) => sign * bound >= sign * limit || (type === 'integer' && meets(nextInteger(bound))),
    )
  );
}

function meetsExact(writer: Shape, value: unknown, keyword: string, wanted: unknown): boolean {
  const given = keywordOf(writer, keyword);
  if (wanted === false || (keyword === 'not' && excludesTypes(wanted))) return true;
  if (keyword === 'pattern' && typeof value === 'string' && matches(String(wanted), value)) return true;
  if (keyword === 'multipleOf' && [value, ...given].some((step) => Number(step) % Number(wanted) === 0)) return true;
  const text = (schema: unknown): string => JSON.stringify(schema).replaceAll(/"#\/channels\/[^"]*?\/payload/g, '"#');
  return given.some((one) => text(one) === text(wanted));
}
