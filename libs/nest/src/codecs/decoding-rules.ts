import type { ExcludeMetadata, ExposeMetadata, TransformMetadata, TypeMetadata } from 'class-transformer';
import type { Fields } from './fields.js';
import { transformerMetadata } from './transformer-metadata.js';

const known = new WeakMap<object, DecodingRules>();

/** What the class-transformer decorators of one class say about received JSON. */
export class DecodingRules {
  /** The keys that are read even if they are absent. */
  readonly exposedKeys: readonly string[];
  /** The keys that select the class of a nested object. */
  readonly discriminators: readonly string[];
  /** Whether a `@Transform` or `@Type` function may read any field of the JSON, as in `({ obj }) => fullName(obj)`. */
  readonly mayReadAnyField: boolean;
  readonly #type: object;
  readonly #skippedKeys: ReadonlySet<string | undefined>;
  readonly #readsOnlyExposed: boolean;
  readonly #properties = new Map<string, string>();
  readonly #transforms = new Map<string, TransformMetadata[]>();
  readonly #types: ReadonlyMap<string, TypeMetadata | undefined>;
  /** The members of the class's own prototype that have no setter. */
  readonly #readOnly: ReadonlySet<string>;

  /** The result is cached, so call this only for a message: a static field can use a class before it is decorated. */
  static of(type: Function): DecodingRules {
    let rules = known.get(type);
    if (rules === undefined) known.set(type, (rules = new DecodingRules(type)));
    return rules;
  }

  private constructor(type: Function) {
    const metadata = transformerMetadata();
    this.#type = type;
    this.#readsOnlyExposed = metadata.excludesAll(type);

    const exposed = metadata.getExposedMetadatas(type);
    this.exposedKeys = exposed.filter(appliesToDecoding).map(({ propertyName }) => this.keyOf(propertyName!));
    for (const { options, propertyName } of exposed) {
      if (options.name !== undefined && !this.#properties.has(options.name))
        this.#properties.set(options.name, propertyName!);
    }

    const grouped = exposed.filter(({ propertyName }) => hasGroups(metadata.findExposeMetadata(type, propertyName!)));
    const excluded = metadata.getExcludedMetadatas(type).filter(appliesToDecoding);
    this.#skippedKeys = new Set([...excluded, ...grouped].map(({ propertyName }) => propertyName));

    const transforms = metadata
      .getTransformMetadatas(type)
      .filter((each) => appliesToDecoding(each) && !hasGroups(each));
    for (const each of transforms)
      this.#transforms.set(each.propertyName, [...this.transformsOf(each.propertyName), each]);

    const types = metadata.getTypeMetadatas(type);
    const functions = [...transforms.map((each) => each.transformFn), ...types.map((each) => each.typeFunction)];
    this.mayReadAnyField = functions.some((each) => each !== undefined && mayTakeObject(each));
    this.discriminators = types.flatMap(({ options }) => options?.discriminator?.property ?? []);
    this.#types = new Map(
      types.map(({ propertyName }) => [propertyName, metadata.findTypeMetadata(type, propertyName)]),
    );

    const members = Object.entries(Object.getOwnPropertyDescriptors(type.prototype ?? {}));
    const readOnly = members.filter(([, member]) => member.set === undefined).map(([name]) => name);
    this.#readOnly = new Set(['__proto__', 'constructor', ...readOnly]);
  }

  /** The keys to read from an object. */
  keysOf(fields: object): Iterable<string> {
    return this.exposedKeys.length === 0 ? Object.keys(fields) : new Set([...Object.keys(fields), ...this.exposedKeys]);
  }

  /** A payload must not replace the prototype, the constructor or a method: validation depends on them. */
  isAssignable(instance: Fields, property: string): boolean {
    return !this.#readOnly.has(property) && typeof instance[property] !== 'function';
  }

  /** The `@Type` of a property. */
  typeOf(property: string): TypeMetadata | undefined {
    return this.#types.get(property);
  }

  /** Whether a key is assigned to the instance. */
  reads(key: string): boolean {
    return !this.#skippedKeys.has(key) && (!this.#readsOnlyExposed || this.exposedKeys.includes(key));
  }

  keyOf(property: string): string {
    return transformerMetadata().findExposeMetadata(this.#type, property)?.options.name || property;
  }

  propertyOf(key: string): string {
    return this.#properties.get(key) ?? key;
  }

  /** In the order in which they run. */
  transformsOf(property: string): readonly TransformMetadata[] {
    return this.#transforms.get(property) ?? [];
  }
}

function appliesToDecoding({ options }: ExcludeMetadata | ExposeMetadata | TransformMetadata): boolean {
  return options?.toPlainOnly !== true || options.toClassOnly === true;
}

/**
 * False only for parameters such as `()` and `({ value })`, which cannot reach the surrounding object. Minifiers keep the
 * names in such a pattern. Any other form counts as true, which at worst sends a field that the receiver drops.
 */
function mayTakeObject(callback: Function): boolean {
  const parameters = /^(\(\)\s*=>|[\w$\s]*\(\s*\{[\w$\s,:]*\}\s*\))/.exec(String(callback))?.[0];
  return parameters === undefined || /\b(obj|object|newObject)\b/.test(parameters);
}

/** Decoding selects no group. */
function hasGroups(metadata: ExposeMetadata | TransformMetadata | undefined): boolean {
  return (metadata?.options?.groups?.length ?? 0) > 0;
}
