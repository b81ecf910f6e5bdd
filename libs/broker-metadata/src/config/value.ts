import type { ConfigDefinition, ConfigType, ConfigValue } from './definition.js';

/** A parsed value, or the reason why it is invalid. */
export type Parsed = { readonly value: ConfigValue } | { readonly wrong: string };

const RANGES: Readonly<Partial<Record<ConfigType, readonly [bigint, bigint]>>> = {
  SHORT: [-(1n << 15n), (1n << 15n) - 1n],
  INT: [-(1n << 31n), (1n << 31n) - 1n],
  LONG: [-(1n << 63n), (1n << 63n) - 1n],
};

/**
 * Parses a config value as Kafka does: surrounding whitespace is ignored, and booleans are case-insensitive.
 *
 * `wrong` is the end of a sentence that starts with the key and the value.
 */
export function parseConfig(definition: ConfigDefinition, text: string): Parsed {
  const parsed = parseType(definition.type, text);
  if ('wrong' in parsed) return parsed;
  const wrong = definition.check?.(parsed.value);
  return wrong === undefined ? parsed : { wrong };
}

/** Returns an error message that names the key and the value, or undefined if the value is valid. */
export function configFault(definition: ConfigDefinition, text: string): string | undefined {
  const parsed = parseConfig(definition, text);
  if (!('wrong' in parsed)) return undefined;
  const shown = definition.sensitive ? '(hidden)' : text.slice(0, 100);
  return `Invalid value ${shown} for configuration ${definition.name}: ${parsed.wrong}`;
}

/** Splits a LIST at commas and trims the elements. An empty string is an empty list. */
export function listOf(text: string): readonly string[] {
  const trimmed = text.trim();
  return trimmed === '' ? [] : trimmed.split(/\s*,\s*/);
}

function parseType(type: ConfigType, text: string): Parsed {
  const trimmed = text.trim();
  switch (type) {
    case 'BOOLEAN': {
      const word = trimmed.toLowerCase();
      return word === 'true' || word === 'false' ? { value: word === 'true' } : { wrong: 'must be true or false' };
    }
    case 'SHORT':
    case 'INT':
    case 'LONG':
      return parseInteger(type, trimmed);
    case 'DOUBLE': {
      const value = Number(trimmed);
      return trimmed === '' || Number.isNaN(value) ? { wrong: 'must be a number' } : { value };
    }
    case 'LIST':
      return { value: listOf(trimmed) };
    case 'STRING':
    case 'CLASS':
    case 'PASSWORD':
      return { value: type === 'PASSWORD' ? text : trimmed };
  }
}

/** Parses an already validated integer, which may have surrounding whitespace or a plus sign. */
export function parseValidInteger(text: string): bigint {
  return BigInt(text.trim().replace(/^\+/, ''));
}

function parseInteger(type: 'SHORT' | 'INT' | 'LONG', text: string): Parsed {
  if (!/^[+-]?\d{1,20}$/.test(text)) return { wrong: `must be an integer of type ${type}` };
  const value = parseValidInteger(text);
  const [min, max] = RANGES[type] ?? [0n, 0n];
  return value < min || value > max ? { wrong: `must be between ${min} and ${max}` } : { value };
}
