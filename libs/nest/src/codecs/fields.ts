export type Fields = Readonly<Record<string, unknown>>;

export function isObject(value: unknown): value is Fields {
  return typeof value === 'object' && value !== null;
}

export function descriptorOf(object: object | null, name: string): PropertyDescriptor | undefined {
  if (object === null || !(name in object)) return undefined;
  return Object.getOwnPropertyDescriptor(object, name) ?? descriptorOf(Reflect.getPrototypeOf(object), name);
}

/** A check must not fail a message, although a constructor may need arguments and a getter may throw. */
export function orUndefined<T>(read: () => T): T | undefined {
  try {
    return read();
  } catch {
    return undefined;
  }
}
