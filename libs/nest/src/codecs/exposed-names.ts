import type { TypeMetadata } from 'class-transformer';
import type { Fields } from './fields.js';
import { transformerMetadata } from './transformer-metadata.js';

/** Objects that are nested deeper keep their property names. This also ends the traversal of a circular value. */
const DEPTH_MAX = 32;

/**
 * Renames the properties of a DTO to the names given by `@Expose({ name })`, following `@Type` into nested objects.
 *
 * `instanceToPlain` cannot do this job: it ignores the decorators for plain objects, and it runs each `@Transform`, which
 * the receiver then runs a second time.
 */
export class ExposedNames {
  readonly #storage = transformerMetadata();
  readonly #names = new Map<object, ReadonlyMap<string, string>>();

  /** Renames a payload that is about to be sent. The payload itself is not modified. */
  forEncoding(type: object, payload: unknown): unknown {
    return this.#renamed(type, payload, false, 0);
  }

  /** Renames received JSON, which may still use the property names. An exposed name takes precedence. */
  forDecoding(type: object, json: unknown): unknown {
    return this.#renamed(type, json, true, 0);
  }

  #renamed(type: object, value: unknown, isReceived: boolean, depth: number): unknown {
    if (typeof value !== 'object' || value === null || depth > DEPTH_MAX) return value;
    if (Array.isArray(value)) return value.map((item: unknown) => this.#renamed(type, item, isReceived, depth + 1));
    const fields = value as Fields;
    if (typeof fields['toJSON'] === 'function') return value;
    const names = this.#namesOf(type);
    let changes: Map<string, [string, unknown]> | undefined;
    for (const property of Object.keys(fields)) {
      const field = fields[property];
      const exposed = names.get(property) ?? property;
      const isRenamed = exposed !== property && field !== undefined;
      const name = isRenamed && !(isReceived && isAmbiguous(fields, property, exposed, names)) ? exposed : property;
      const nestedType = this.#nestedType(type, isReceived ? propertyFor(name, names) : property, field);
      const nested = nestedType === undefined ? field : this.#nested(nestedType, fields, field, isReceived, depth);
      if (name !== property || !Object.is(nested, field)) (changes ??= new Map()).set(property, [name, nested]);
    }
    if (changes === undefined) return value;
    const entries = Object.entries(fields).filter(([, field]) => field !== undefined);
    return Object.fromEntries(entries.map((entry) => changes.get(entry[0]) ?? entry));
  }

  #nestedType(type: object, property: string, field: unknown): TypeMetadata | undefined {
    return typeof field === 'object' && field !== null ? this.#storage.findTypeMetadata(type, property) : undefined;
  }

  #nested(metadata: TypeMetadata, parent: Fields, field: unknown, isReceived: boolean, depth: number): unknown {
    if (metadata.reflectedType === Map) return field; // Its keys are data, not properties.
    const rename = (item: unknown): unknown => {
      const type = this.#storage.nestedClass(metadata, parent, item);
      return type === undefined ? item : this.#renamed(type, item, isReceived, depth + 1);
    };
    return Array.isArray(field) ? field.map(rename) : rename(field);
  }

  /** Exposed names by property name. */
  #namesOf(type: object): ReadonlyMap<string, string> {
    const known = this.#names.get(type);
    if (known !== undefined) return known;
    const names = new Map<string, string>();
    for (const { propertyName, options } of this.#storage.getExposedMetadatas(type)) {
      if (propertyName === undefined || options.name === undefined || options.toPlainOnly === true) continue;
      names.set(propertyName, options.name);
    }
    this.#names.set(type, names);
    return names;
  }
}

/** Whether a received key must stay: its exposed name is present too, or it is the exposed name of another property. */
function isAmbiguous(fields: Fields, key: string, exposed: string, names: ReadonlyMap<string, string>): boolean {
  return Object.hasOwn(fields, exposed) || propertyFor(key, names) !== key;
}

function propertyFor(name: string, names: ReadonlyMap<string, string>): string {
  for (const [property, exposed] of names) if (exposed === name) return property;
  return name;
}
