import { invariant } from '@trunkline/kernel';
import {
  Exclude,
  type ExcludeMetadata,
  Expose,
  type ExposeMetadata,
  Transform,
  type TransformMetadata,
  Type,
  type TypeMetadata,
} from 'class-transformer';
import { whileOverridden } from '../pipeline/nest-internals.js';
import { type Fields, descriptorOf, isObject, orUndefined } from './fields.js';
import { validationsOf } from './plain-classes.js';

/** Metadata by class, then by property name. The metadata of the class itself has no property name. */
type Table<Metadata> = ReadonlyMap<unknown, ReadonlyMap<string | undefined, Metadata>>;

/**
 * Reads what the application's class-transformer decorators have recorded. The methods are named as in class-transformer's
 * own storage, because class-validator-jsonschema calls them too.
 *
 * class-transformer does not export that storage. Importing `class-transformer/cjs/storage.js` yields a second, empty copy
 * in a bundled application, which contains the package's ES modules.
 */
export class TransformerMetadata {
  readonly #exposed = tableOf<ExposeMetadata>(Expose());
  readonly #excluded = tableOf<ExcludeMetadata>(Exclude());
  readonly #types = tableOf<TypeMetadata>(Type(() => Object));
  readonly #transforms = tableOf<TransformMetadata[]>(Transform(() => undefined));

  /** Whether any class of the application uses `@Exclude()`. */
  get hasExclusions(): boolean {
    return this.#excluded.size > 0;
  }

  /** Whether any class of the application uses `@Expose()`. */
  get hasExposures(): boolean {
    return this.#exposed.size > 0;
  }

  /**
   * Returns a test of whether `plainToInstance` would alter a decoded instance, for example by repeating a `@Transform`.
   * Undefined if it would alter no instance of the class.
   */
  rewriteTest(target: object): ((instance: unknown) => boolean) | undefined {
    const rewrite = this.rewriteOf(target);
    if (rewrite === 'repeats-transforms') return () => true;
    return rewrite && ((instance): boolean => this.#hasCollectionOrSubtype(instance));
  }

  /**
   * Predicts what a second `plainToInstance`, as in a `ValidationPipe`, would do to already decoded instances of a
   * class: apply their transforms again, or lose a `Map`, a `Set` or a subtype. Undefined if it would change nothing.
   */
  rewriteOf(target: object): 'repeats-transforms' | 'may-lose-values' | undefined {
    let mayLoseValues = false;
    for (const type of this.#reachableClasses(target)) {
      const isRenamed = this.getExposedMetadatas(type).some(({ options }) => options.name !== undefined);
      if (isRenamed || this.#transforms.has(type)) return 'repeats-transforms';
      for (const { typeFunction, reflectedType, options } of this.#types.get(type)?.values() ?? []) {
        if (typeFunction?.length > 0) return 'repeats-transforms'; // The nested class depends on the payload.
        mayLoseValues ||= reflectedType === Map || reflectedType === Set || losesDiscriminator(options);
      }
    }
    return mayLoseValues ? 'may-lose-values' : undefined;
  }

  /** A validated property that only `instanceToPlain` would hide or mask, as `Class.property`. Nested classes count. */
  maskedProperty(target: object): string | undefined {
    for (const type of this.#reachableClasses(target)) {
      const masked = [
        ...[...this.getTransformMetadatas(type), ...this.getExcludedMetadatas(type)].filter(
          ({ options }) => options.toPlainOnly,
        ),
        ...this.getExposedMetadatas(type).filter(({ options }) => options.groups?.length),
      ].find(({ propertyName }) => validationsOf(type as Function).has(propertyName!));
      if (masked !== undefined) return `${masked.target.name}.${masked.propertyName}`;
    }
    return undefined;
  }

  /** A class, its bases, and the classes that their `@Type` decorators name without looking at a payload. */
  *#reachableClasses(target: object): Generator<object> {
    const classes = new Set(classChain(target));
    for (const type of classes) {
      yield type;
      for (const { typeFunction, reflectedType, options } of this.#types.get(type)?.values() ?? []) {
        const subTypes = options?.discriminator?.subTypes.map(({ value }) => value) ?? [];
        const declared = typeFunction?.length > 0 ? undefined : (typeFunction?.() ?? reflectedType);
        const nested: unknown[] = [declared, ...subTypes];
        for (const each of nested.filter((one) => typeof one === 'function').flatMap(classChain)) classes.add(each);
      }
    }
  }

  /** `plainToInstance` turns a `Set` into an array, and loses the values of a `Map` and the class of a subtype. */
  #hasCollectionOrSubtype(instance: unknown): boolean {
    const values = new Set([instance]);
    for (const value of values) {
      if (value instanceof Set || (value instanceof Map && value.size > 0)) return true;
      if (!isObject(value)) continue;
      for (const { propertyName, options } of this.getTypeMetadatas(Object(value.constructor) as object)) {
        const declared = descriptorOf(value, propertyName);
        if (declared?.get !== undefined && declared.set === undefined) continue; // It is computed, not received.
        const items = [orUndefined(() => value[propertyName])].flat(Infinity).filter(isObject);
        if (items.length > 0 && losesDiscriminator(options)) return true;
        for (const item of items) values.add(item);
      }
    }
    return false;
  }

  /** The exposed properties of a class, those of its base classes first. */
  getExposedMetadatas(target: object): ExposeMetadata[] {
    return ofProperties(this.#exposed, target);
  }

  getExcludedMetadatas(target: object): ExcludeMetadata[] {
    return ofProperties(this.#excluded, target);
  }

  getTypeMetadatas(target: object): TypeMetadata[] {
    return ofProperties(this.#types, target);
  }

  /** The transforms of a class in the order in which they run, those of its base classes first. */
  getTransformMetadatas(target: object): TransformMetadata[] {
    return classChain(target)
      .flatMap((type) => [...(this.#transforms.get(type)?.values() ?? [])].flat())
      .toReversed();
  }

  /** Whether a property has `@Exclude()` in either direction, or its class has and it is not exposed. */
  isExcluded(target: object, property: string): boolean {
    if (find(this.#excluded, target, property) !== undefined) return true;
    return this.excludesAll(target) && find(this.#exposed, target, property) === undefined;
  }

  /** Whether `instanceToPlain` omits a property. `@Exclude({ toClassOnly: true })` applies only to received data. */
  isHidden(target: object, property: string): boolean {
    if (!this.hasExclusions || !this.isExcluded(target, property)) return false;
    const options = find(this.#excluded, target, property)?.options;
    return options?.toClassOnly !== true || options.toPlainOnly === true;
  }

  /** Whether the class itself has `@Exclude()`. That is not inherited. */
  excludesAll(target: object): boolean {
    return this.#excluded.get(target)?.has(undefined) === true && this.#exposed.get(target)?.has(undefined) !== true;
  }

  /** The class that `@Type` gives `item`, which is a field of `parent` or an element of one. */
  nestedClass(metadata: TypeMetadata, parent: Fields, item: unknown): Function | undefined {
    const { discriminator } = metadata.options ?? {};
    const tag = discriminator && (item as Fields | null | undefined)?.[discriminator.property];
    const help = { newObject: parent, object: parent, property: metadata.propertyName };
    const subType = discriminator?.subTypes.find(({ name }) => name === tag)?.value;
    return subType ?? metadata.typeFunction?.(help) ?? metadata.reflectedType;
  }

  findExposeMetadata(target: object, property: string): ExposeMetadata | undefined {
    return find(this.#exposed, target, property);
  }

  findExcludeMetadata(target: object, property: string): ExcludeMetadata | undefined {
    return find(this.#excluded, target, property);
  }

  findTypeMetadata(target: object, property: string): TypeMetadata | undefined {
    return find(this.#types, target, property);
  }
}

/** A decoded instance has its discriminator only if the options keep it, and the whitelist does too. */
function losesDiscriminator(options: TypeMetadata['options'] | undefined): boolean {
  if (options?.discriminator === undefined) return false;
  const { property, subTypes } = options.discriminator;
  return (
    !options.keepDiscriminatorProperty || subTypes.some(({ value }) => value && !validationsOf(value).has(property))
  );
}

let shared: TransformerMetadata | undefined;

/** Returns the process's one instance. It also sees classes that are decorated later. */
export function transformerMetadata(): TransformerMetadata {
  return (shared ??= new TransformerMetadata());
}

/**
 * Returns the map that a decorator writes to, by applying the decorator to a throwaway class and observing which map
 * receives that class as a key. `Map.prototype.set` is replaced only for this synchronous call.
 */
function tableOf<Metadata>(decorator: PropertyDecorator): Table<Metadata> {
  class Probe {
    readonly property: unknown;
  }
  const tables: Map<unknown, Map<string | undefined, Metadata>>[] = [];
  const set: unknown = Reflect.get(Map.prototype, 'set');
  invariant(typeof set === 'function', 'Map.prototype.set is a function');
  function observe(this: (typeof tables)[number], key: unknown, value: unknown): unknown {
    if (key === Probe) tables.push(this);
    return Reflect.apply(set as () => unknown, this, [key, value]);
  }
  whileOverridden(Map.prototype, { set: observe }, () => decorator(Probe.prototype, 'property'));
  const [table] = tables;
  invariant(table !== undefined, 'class-transformer keeps its metadata in maps by class');
  table.delete(Probe);
  return table;
}

/** The metadata of a class's properties, those of its base classes first. */
function ofProperties<Metadata>(table: Table<Metadata>, target: object): Metadata[] {
  const [own, ...bases] = classChain(target);
  return [...bases, own]
    .flatMap((type) => [...(table.get(type) ?? [])])
    .filter(([property]) => property !== undefined)
    .map(([, metadata]) => metadata);
}

function find<Metadata>(table: Table<Metadata>, target: object, property: string): Metadata | undefined {
  for (let type: object | null = target; type !== null; type = Reflect.getPrototypeOf(type)) {
    const found = table.get(type)?.get(property);
    if (found !== undefined) return found;
  }
  return undefined;
}

function classChain(target: object): object[] {
  const base = Reflect.getPrototypeOf(target);
  return typeof base === 'function' ? [target, ...classChain(base)] : [target];
}
