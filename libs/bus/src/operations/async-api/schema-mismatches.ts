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
  /** What the reader requires, such as `is required`. Undefined if the schemas could not be compared there. */
  readonly requirement: string | undefined;
}

export interface ComparisonOptions {
  /** Whether the writer may also have sent what its codec only tolerates. */
  readonly includesTolerated: boolean;
  /** Tells the places to leave out. */
  readonly isIncomparable: (writer: readonly Shape[], reader: readonly Shape[]) => boolean;
}

/** A definition that is used in many places can have more paths than anyone could read. */
const MISMATCHES_MAX = 1_000;
const ONE_OF = 'must be one of';
const STRING: JsonSchema = { type: 'string' };

/** Lists what the reader rejects among the values that the writer may produce. Empty if it accepts them all. */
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

  /** A pair that contains itself is assumed to match there, because its mismatches are found the first time. */
  compare(writer: Schemas, reader: Schemas): readonly SchemaMismatch[] {
    if (reader.length === 0) return [];
    const key = `${this.#keyOf(this.writerPayload, writer)} ${this.#keyOf(this.readerPayload, reader)}`;
    const known = this.#results.get(key);
    if (known !== undefined) return known;
    const start = this.#results.size;
    this.#results.set(key, []);
    const all = this.#compareShapes(shapesOf(this.writerPayload, writer), shapesOf(this.readerPayload, reader));
    const found = [...new Map(all.map((one) => [`${one.path} ${one.requirement}`, one])).values()];
    if (found.some(isRejection)) {
      // The matches that were found meanwhile may rest on that assumption.
      for (const [inner, result] of [...this.#results].slice(start))
        if (!result.some(isRejection)) this.#results.delete(inner);
    }
    this.#results.set(key, found.slice(0, MISMATCHES_MAX));
    return this.#results.get(key)!;
  }

  /** All plain references to one definition have the same key. */
  #keyOf(payload: JsonSchema, schemas: Schemas): string {
    const ids = schemas.map((schema) => {
      const { $ref, ...siblings } = schema;
      const target =
        (typeof $ref === 'string' && Object.keys(siblings).length === 0 && referenced(payload, $ref)) || schema;
      if (!this.#ids.has(target)) this.#ids.set(target, this.#ids.size);
      return this.#ids.get(target);
    });
    return ids.join();
  }

  #compareShapes(writers: readonly Shape[], readers: readonly Shape[]): readonly SchemaMismatch[] {
    if (this.options.isIncomparable(writers, readers)) return [{ path: '', requirement: undefined }];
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

  /** The mismatches with the alternative of the reader that comes closest. */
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

  /** A writer that lists its properties and says nothing of others is taken to send no others. */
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

function isRejection({ requirement }: SchemaMismatch): boolean {
  return requirement !== undefined;
}

function typeRequirement(readers: readonly Shape[]): string {
  const types = new Set(readers.flatMap((reader) => reader.types));
  if (types.has('number')) types.delete('integer');
  return types.size === 0 ? 'is not allowed' : `must be ${[...types].join(' or ')}`;
}

/** A mismatch in a direct property, above all in a discriminator, suggests that another alternative is meant. */
function distance(mismatches: readonly SchemaMismatch[]): number {
  const weights = mismatches.filter(isRejection).map(({ path, requirement }) => {
    if (!/^\.[^.[]*$/.test(path)) return 1 / MISMATCHES_MAX;
    return requirement!.startsWith(ONE_OF) ? MISMATCHES_MAX : requirement === 'is required' ? 2 : 1;
  });
  return weights.reduce((sum, weight) => sum + weight, 0);
}
