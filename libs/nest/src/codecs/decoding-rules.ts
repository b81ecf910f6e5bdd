import type { ExcludeMetadata, ExposeMetadata, TransformMetadata } from 'class-transformer';
import { transformerMetadata } from './transformer-metadata.js';

const known = new WeakMap<object, DecodingRules>();

/** What the class-transformer decorators of one class say about received JSON. */
export class DecodingRules {
  /** The keys that are read even if they are absent. */
  readonly exposedKeys: readonly string[];
  /**
   * The discriminators, and the words in the code of `@Transform` and `@Type` functions that use the surrounding object.
   * A key among them may affect another property, as in `({ obj }) => obj.password !== undefined`.
   */
  readonly mentionedKeys: ReadonlySet<string>;
  readonly #type: object;
  readonly #skippedKeys: ReadonlySet<string | undefined>;
  readonly #readsOnlyExposed: boolean;
  readonly #properties = new Map<string, string>();
  readonly #transforms = new Map<string, TransformMetadata[]>();

  /** The result is cached, so call this only for a message: a static field can use a class before it is decorated. */
  static of(type: object): DecodingRules {
    let rules = known.get(type);
    if (rules === undefined) known.set(type, (rules = new DecodingRules(type)));
    return rules;
  }

  private constructor(type: object) {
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
    const sources = functions.map(String).filter((source) => /\bobj(ect)?\b/.test(source));
    this.mentionedKeys = new Set([
      ...sources.flatMap((source) => source.split(/[^\w$]+/)),
      ...types.flatMap(({ options }) => options?.discriminator?.property ?? []),
    ]);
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

/** Decoding selects no group. */
function hasGroups(metadata: ExposeMetadata | TransformMetadata | undefined): boolean {
  return (metadata?.options?.groups?.length ?? 0) > 0;
}
