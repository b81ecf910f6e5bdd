import type { MetadataStorage } from 'class-validator';

export type Validation = ReturnType<MetadataStorage['getTargetValidationMetadatas']>[number];

const results = new WeakMap<Function, ReadonlyMap<string, readonly Validation[]>>();

/**
 * The class-validator decorators of a class by property, declared or inherited. The result is cached, so call this only
 * for a message: a static field can use a class before it is decorated.
 */
export function validationsOf(type: Function): ReadonlyMap<string, readonly Validation[]> {
  let validations = results.get(type);
  if (validations === undefined) {
    // All copies of class-validator share this global. A bundled application has no copy that could be loaded here.
    const storage: MetadataStorage | undefined = Reflect.get(globalThis, 'classValidatorMetadataStorage');
    const all = storage?.getTargetValidationMetadatas(type, '', true, false) ?? [];
    validations = new Map(Object.entries(storage?.groupByPropertyName(all) ?? {}));
    results.set(type, validations);
  }
  return validations;
}

/** Whether a class has no class-validator decorator. A whitelist would remove all of its fields. */
export function isPlainClass(type: Function): boolean {
  return validationsOf(type).size === 0;
}
