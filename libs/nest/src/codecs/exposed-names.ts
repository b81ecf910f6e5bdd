import type { TypeMetadata } from 'class-transformer';
import { DecodingRules } from './decoding-rules.js';
import { type Fields, isObject } from './fields.js';
import { type FreeFormValue, isEmptiedByJson, checkAccessors, rejectLoss } from './lost-values.js';
import { mapNested } from './nested-items.js';
import { transformerMetadata } from './transformer-metadata.js';

/** Objects that are nested deeper keep their property names. */
const DEPTH_MAX = 256;

/**
 * Renames the properties of a DTO to the names given by `@Expose({ name })`, following `@Type` into nested objects.
 *
 * `instanceToPlain` cannot do this job: it ignores the decorators for plain objects, and it runs each `@Transform`, which
 * the receiver then runs a second time.
 */
export class ExposedNames {
  readonly #storage = transformerMetadata();
  readonly #names = new Map<object, ReadonlyMap<string, string>>();

  /**
   * Renames a payload that is about to be sent, and throws for values that JSON drops. The payload is not modified. Its
   * free-form objects are not searched, but added to `freeForm`.
   */
  forEncoding(type: Function, payload: unknown, freeForm: FreeFormValue[]): unknown {
    return this.#renamed(type, payload, freeForm, []);
  }

  /** Renames received JSON, which may still use the property names. An exposed name takes precedence. */
  forDecoding(type: Function, json: unknown): unknown {
    return this.#storage.hasExposures ? this.#renamed(type, json, undefined, []) : json;
  }

  #renamed(
    type: Function,
    value: unknown,
    freeForm: FreeFormValue[] | undefined,
    ancestors: readonly object[],
  ): unknown {
    if (typeof value !== 'object' || value === null || ancestors.length > DEPTH_MAX) return value;
    if (ancestors.includes(value)) throw new TypeError('the payload has a circular reference');
    const path = [...ancestors, value];
    if (Array.isArray(value)) return value.map((item: unknown) => this.#renamed(type, item, freeForm, path));
    const fields = value as Fields;
    const isReceived = freeForm === undefined;
    if (typeof fields['toJSON'] === 'function') {
      const shown: unknown = ArrayBuffer.isView(value) ? undefined : fields['toJSON']();
      if (isObject(shown)) this.#renamed(type, { ...shown, toJSON: undefined }, freeForm, path); // Only to check it.
      return value;
    }
    if (!isReceived) checkAccessors(type, fields);
    const names = this.#namesOf(type);
    let changes: Map<string, [string, unknown]> | undefined;
    for (const property of Object.keys(fields)) {
      const field = fields[property];
      const exposed = names.get(property) ?? property;
      const isRenamed = exposed !== property && field !== undefined;
      const name = isRenamed && !(isReceived && isAmbiguous(fields, property, exposed, names)) ? exposed : property;
      const nestedType = this.#nestedType(type, isReceived ? propertyFor(name, names) : property, field);
      const nested = nestedType === undefined ? field : this.#nested(nestedType, fields, field, freeForm, path);
      if (!isReceived && nestedType === undefined && needsCheck(type, property, field))
        freeForm.push({ type, name: property, value: field });
      if (!isReceived && isEmptiedByJson(nested)) rejectLoss({ type, name: property }, 'collection');
      if (name !== property || !Object.is(nested, field)) (changes ??= new Map()).set(property, [name, nested]);
    }
    if (changes === undefined) return value;
    const entries = Object.entries(fields).filter(([, field]) => field !== undefined);
    return Object.fromEntries(entries.map((entry) => changes.get(entry[0]) ?? entry));
  }

  #nestedType(type: object, property: string, field: unknown): TypeMetadata | undefined {
    return typeof field === 'object' && field !== null ? this.#storage.findTypeMetadata(type, property) : undefined;
  }

  #nested(
    metadata: TypeMetadata,
    parent: Fields,
    field: unknown,
    freeForm: FreeFormValue[] | undefined,
    path: readonly object[],
  ): unknown {
    return mapNested(metadata, field, (item) => {
      const type = this.#storage.nestedClass(metadata, parent, item);
      // An instance without fields is checked too, because it may keep its data in private ones.
      if (!type || type === Object || !isObject(item) || (Object.keys(item).length === 0 && !(Symbol.iterator in item)))
        freeForm?.push({ type: metadata.target, name: metadata.propertyName, value: item });
      return type ? this.#renamed(type, item, freeForm, path) : item;
    });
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

/** Whether JSON may change a field without a `@Type`. A `Buffer` keeps its bytes, from which a `@Transform` can restore it. */
function needsCheck(type: Function, property: string, field: unknown): boolean {
  if (Buffer.isBuffer(field)) return DecodingRules.of(type).transformsOf(property).length === 0;
  return typeof field === 'number' ? !Number.isFinite(field) : isObject(field);
}

/** Whether a received key must stay: its exposed name is present too, or it is the exposed name of another property. */
function isAmbiguous(fields: Fields, key: string, exposed: string, names: ReadonlyMap<string, string>): boolean {
  return Object.hasOwn(fields, exposed) || propertyFor(key, names) !== key;
}

function propertyFor(name: string, names: ReadonlyMap<string, string>): string {
  for (const [property, exposed] of names) if (exposed === name) return property;
  return name;
}
