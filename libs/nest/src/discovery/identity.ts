// With Nest's `instrument` option, each provider gets its own proxy, even if two of them have the same instance.
const IDENTITY = Symbol('trunkline:identity');

/** Makes `identityOf` return one value for an object and all its proxies. A frozen object stays unmarked. */
export function markIdentity(instance: object): void {
  if (!Object.hasOwn(instance, IDENTITY)) Reflect.defineProperty(instance, IDENTITY, { value: {}, configurable: true });
}

export function identityOf(instance: object): object {
  return (Object.getOwnPropertyDescriptor(instance, IDENTITY)?.value as object | undefined) ?? instance;
}
