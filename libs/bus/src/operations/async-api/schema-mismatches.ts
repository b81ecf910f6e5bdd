import { type JsonSchema, KEYWORD } from '../../core/contracts/json-schema.js';
import { referenced } from './payload-schemas.js';
import {
  type Schemas,
  type Shape,
  asSchemas,
  itemOf,
  keywordOf,
  namesIn,
  otherPropertiesOf,
  propertyOf,
  shapesOf,
  typeOfJson,
} from './schema-shapes.js';
import { numbersOf, unmetLimits } from './unmet-limits.js';

/** One reason why a value that the writer's schema allows fails the reader's schema. */
export interface SchemaMismatch {
  /** The path below the payload, such as `.lines[].count`. */
  readonly path: string;
  /** What the reader's schema requires at this path and the writer's does not guarantee, such as `is required`. */
  readonly requirement: string;
}

export interface ComparisonOptions {
  /**
   * Whether to assume that the writer may also have sent values that its codec accepts although its contract does not
   * declare them.
   */
  readonly includesTolerated: boolean;
}

/**
 * Limits the length of the report. A mismatch in a definition that is used in many places appears under every path that
 * leads to it.
 */
const MISMATCHES_MAX = 1_000;
const ONE_OF = 'must be one of';
const STRING: JsonSchema = { type: 'string' };

/**
 * Lists the ways in which a value that matches the writer's schema may be rejected by the reader's schema. Empty if the
 * reader accepts all such values.
 */
export function schemaMismatches(
  writer: JsonSchema,
  reader: JsonSchema,
  options: ComparisonOptions,
): readonly SchemaMismatch[] {
  return new Comparison(writer, reader, options).compare([writer], [reader]);
}

class Comparison {
  readonly #ids = new Map<JsonSchema, number>();
  readonly #results = new Map<string, readonly SchemaMismatch[]>();

  constructor(
    private readonly writerPayload: JsonSchema,
    private readonly readerPayload: JsonSchema,
    private readonly options: ComparisonOptions,
  ) {}

  /**
   * Compares two schemas, and caches the result. If recursive schemas lead back to a pair that is still being compared,
   * the inner occurrence is assumed to match, because the outer comparison finds its mismatches.
   */
  compare(writer: Schemas, reader: Schemas): readonly SchemaMismatch[] {
    if (reader.length === 0) return [];
    const key = `${this.#keyOf(this.writerPayload, writer)} ${this.#keyOf(this.readerPayload, reader)}`;
    const known = this.#results.get(key);
    if (known !== undefined) return known;
    const start = this.#results.size;
    this.#results.set(key, []);
    const all = this.#compareShapes(shapesOf(this.writerPayload, writer), shapesOf(this.readerPayload, reader));
    const found = [...new Map(all.map((one) => [`${one.path} ${one.requirement}`, one])).values()];
    if (found.length > 0) {
      // Inner pairs may have matched only because this pair was assumed to match, so their cached results are dropped.
      for (const [inner, result] of [...this.#results].slice(start))
        if (result.length === 0) this.#results.delete(inner);
    }
    this.#results.set(key, found.slice(0, MISMATCHES_MAX));
    return this.#results.get(key)!;
  }

  /**
   * The cache key of a list of schemas. Every `$ref` without sibling keywords gets the key of the definition that it
   * names.
   */
  #keyOf(payload: JsonSchema, schemas: Schemas): string {
    const ids = schemas.map((schema) => {
      const { $ref, ...siblings } = schema;
      const target =
        (typeof $ref === 'string' && Object.keys(siblings).length === 0 && referenced(payload, $ref)) || schema;
      return this.#ids.getOrInsert(target, this.#ids.size);
    });
    return ids.join();
  }

  #compareShapes(writers: readonly Shape[], readers: readonly Shape[]): readonly SchemaMismatch[] {
    const declared = readers.filter(({ isTolerated }) => !isTolerated);
    const sent = writers.filter(({ isTolerated }) => !isTolerated || this.options.includesTolerated);
    return sent.flatMap((writer) =>
      writer.types.flatMap((type) => {
        const allowed = writer.isTolerated || type === 'null' ? readers : declared;
        const candidates = allowed.filter(({ types }) => types.includes(type));
        if (candidates.length === 0) return [{ path: '', requirement: typeRequirement(declared) }];
        const values = writer.values?.filter((json) => typeOfJson(json) === type) ?? [undefined];
        return values.flatMap((json) => this.#closest(writer, candidates, type, json));
      }),
    );
  }

  /**
   * Compares the writer's shape with each alternative of the reader, and returns the mismatches of the alternative that
   * fits best.
   */
  #closest(
    writer: Shape,
    readers: readonly Shape[],
    type: string,
    json: string | undefined,
  ): readonly SchemaMismatch[] {
    const candidates = readers.filter(({ values }) => values === undefined || values.includes(json ?? ''));
    if (candidates.length === 0) {
      const listed = readers.flatMap(({ values = [] }) => values.map((value) => value.replace(/^"(.*)"$/, '$1')));
      return [{ path: '', requirement: `${ONE_OF} ${listed.join(', ')}` }];
    }
    const results = candidates.map((reader) => [
      ...unmetLimits(writer, reader, type, json).map((requirement) => ({ path: '', requirement })),
      ...(type === 'object' ? [...this.#missing(writer, reader), ...this.#properties(writer, reader)] : []),
      ...(type === 'array' ? this.#items(writer, reader) : []),
    ]);
    return results.reduce((best, result) => (distance(result) < distance(best) ? result : best));
  }

  #missing(writer: Shape, reader: Shape): readonly SchemaMismatch[] {
    const always = keywordOf(writer, 'required').flat();
    const declared = [...always, ...namesIn(writer, KEYWORD.omissible)];
    const given = this.options.includesTolerated ? always : declared;
    const unchecked = namesIn(reader, KEYWORD.omissible).filter((name) =>
      keywordOf(reader, KEYWORD.omissible).some((reasons) => (reasons as JsonSchema)[name] === 'unchecked'),
    );
    const required = keywordOf(reader, 'required').flat();
    return [
      ...required.filter((name) => !given.includes(name)),
      ...unchecked.filter((name) => !declared.includes(name)),
    ].map((name) => ({ path: `.${String(name)}`, requirement: 'is required' }));
  }

  /**
   * Compares the properties of two object schemas. If the writer's schema lists properties and says nothing about
   * additional ones, the writer is assumed to send only the listed ones.
   */
  #properties(writer: Shape, reader: Shape): readonly SchemaMismatch[] {
    const listed = namesIn(writer, 'properties');
    const others = otherPropertiesOf(writer);
    const names = others.length > 0 ? new Set([...listed, ...namesIn(reader, 'properties')]) : listed;
    const found = [...names].flatMap((name) =>
      this.#at(`.${name}`, propertyOf(writer, name), propertyOf(reader, name)),
    );
    const wantedKeys = asSchemas(keywordOf(reader, 'propertyNames'));
    found.push(...this.#at(' has a key that', [{ enum: listed }], wantedKeys));
    const isListed = others.length === 0 && keywordOf(writer, 'properties').length > 0;
    const becomesStrict = this.options.includesTolerated && keywordOf(reader, 'additionalProperties').includes(false);
    const patterns = [...namesIn(writer, 'patternProperties'), ...namesIn(reader, 'patternProperties')];
    if (isListed && !becomesStrict && patterns.length === 0) return found;
    for (const pattern of [undefined, ...patterns])
      found.push(...this.#at('.*', otherPropertiesOf(writer, pattern), otherPropertiesOf(reader, pattern)));
    const keys = [STRING, ...asSchemas(keywordOf(writer, 'propertyNames'))];
    return [...found, ...this.#at(' has a key that', keys, wantedKeys)];
  }

  #items(writer: Shape, reader: Shape): readonly SchemaMismatch[] {
    const tuples = [writer, reader].flatMap((shape) => keywordOf(shape, 'items').filter(Array.isArray));
    const fixed = Math.max(0, ...tuples.map(({ length }) => length));
    const length = Math.min(fixed + 1, ...numbersOf(writer, 'maxItems'));
    return Array.from({ length }, (_, index) =>
      this.#at(index < fixed ? `[${index}]` : '[]', itemOf(writer, index), itemOf(reader, index)),
    ).flat();
  }

  #at(step: string, writer: Schemas, reader: Schemas): readonly SchemaMismatch[] {
    return this.compare(writer, reader).map(({ path, requirement }) => ({ path: step + path, requirement }));
  }
}

function typeRequirement(readers: readonly Shape[]): string {
  const types = new Set(readers.flatMap((reader) => reader.types));
  if (types.has('number')) types.delete('integer');
  return types.size === 0 ? 'is not allowed' : `must be ${[...types].join(' or ')}`;
}

/**
 * Scores how badly one alternative of a union fits; lower is better. A mismatch in a top-level property, especially in
 * a discriminator, weighs most, because it suggests that the value is meant for another alternative.
 */
function distance(mismatches: readonly SchemaMismatch[]): number {
  const weights = mismatches.map(({ path, requirement }) => {
    if (!/^\.[^.[]*$/.test(path)) return 1 / MISMATCHES_MAX;
    return requirement.startsWith(ONE_OF) ? MISMATCHES_MAX : requirement === 'is required' ? 2 : 1;
  });
  return weights.reduce((sum, weight) => sum + weight, 0);
}
