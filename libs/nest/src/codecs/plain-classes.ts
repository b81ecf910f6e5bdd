import type { MetadataStorage } from 'class-validator';

const results = new WeakMap<Function, boolean>();

/**
 * Whether a class has no class-validator decorator, declared or inherited. A whitelist would remove all of its fields. The
 * result is cached, so call this only when a message arrives: a static field can use a class before it is decorated.
 */
export function isPlainClass(type: Function): boolean {
  let isPlain = results.get(type);
  if (isPlain === undefined) {
    // All copies of class-validator share this global. A bundled application has no copy that could be loaded here.
    const storage: MetadataStorage | undefined = Reflect.get(globalThis, 'classValidatorMetadataStorage');
    isPlain = (storage?.getTargetValidationMetadatas(type, '', true, false) ?? []).length === 0;
    results.set(type, isPlain);
  }
  return isPlain;
}
