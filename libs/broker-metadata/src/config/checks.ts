import type { Check, ConfigValue } from './definition.js';

/** Accepts a number of at least `min`. */
export function atLeast(min: number | bigint): Check {
  return (value) => (isNumber(value) && value < min ? `must be at least ${min}` : undefined);
}

/** Accepts a number from `min` to `max`, inclusive. */
export function between(min: number, max: number): Check {
  return (value) => (isNumber(value) && (value < min || value > max) ? `must be between ${min} and ${max}` : undefined);
}

/** Accepts one of the words, case-sensitively. */
export function oneOf(...words: readonly string[]): Check {
  return (value) => (words.includes(String(value)) ? undefined : `must be one of ${words.join(', ')}`);
}

/** Accepts one of the words, case-insensitively. */
export function oneOfAnyCase(...words: readonly string[]): Check {
  return (value) =>
    words.includes(String(value).toLowerCase()) ? undefined : `must be one of ${words.join(', ')}, in any case`;
}

/** Accepts a list of these words. Duplicates are allowed, as in Kafka. */
export function listFrom(words: readonly string[], empty: 'may be empty' | 'not empty'): Check {
  return (value) => {
    if (!isList(value)) return 'must be a list';
    if (value.length === 0 && empty === 'not empty') return `must name at least one of ${words.join(', ')}`;
    return value.every((word) => words.includes(word)) ? undefined : `may contain only ${words.join(', ')}`;
  };
}

/** Accepts a non-empty list without empty or duplicate elements. */
export const nonEmptyList: Check = (value) => {
  if (!isList(value) || value.length === 0) return 'must contain at least one element';
  return value.includes('') ? 'must not contain an empty element' : checkDistinct(value);
};

/** Accepts a list without empty or duplicate elements. */
export const distinctList: Check = (value) => {
  if (!isList(value)) return 'must be a list';
  return value.includes('') ? 'must not contain an empty element' : checkDistinct(value);
};

/** Rejects `true` with the given message, for a feature that the broker does not have. */
export function unsupported(message: string): Check {
  return (value) => (value === true ? message : undefined);
}

/** Accepts a value that passes either check. Otherwise it reports the first check's message. */
export function either(first: Check, second: Check): Check {
  return (value) => (second(value) === undefined ? undefined : first(value));
}

/** Accepts exactly this number. */
export function exactly(expected: number): Check {
  return (value) => (isNumber(value) && Number(value) === expected ? undefined : `must be ${expected}`);
}

/** Accepts a list of throttled replicas: `[partition]:[broker]` pairs, or `*`. */
export const throttledReplicas: Check = (value) => {
  if (!isList(value)) return 'must be a list';
  const fits = value.every((pair) => /^\d{1,10}:\d{1,10}$/.test(pair)) || (value.length === 1 && value[0] === '*');
  return fits ? undefined : 'must be * or pairs like 0:1,1:2 (partition:broker)';
};

function checkDistinct(value: readonly string[]): string | undefined {
  return new Set(value).size === value.length ? undefined : 'must not contain duplicates';
}

function isNumber(value: ConfigValue): value is number | bigint {
  return typeof value === 'number' || typeof value === 'bigint';
}

function isList(value: ConfigValue): value is readonly string[] {
  return Array.isArray(value);
}
