type Method = (this: object, ...args: unknown[]) => Promise<unknown>;
type Wrapper = (receiver: object, args: unknown[], proceed: (args: unknown[]) => Promise<unknown>) => Promise<unknown>;

const wrappedNames = new WeakMap<object, readonly string[]>();

/** Wraps each definition of a method in the prototype chain once, which also covers `super` and other instances. */
export function wrapMethod(instance: object, name: string, wrapper: Wrapper): void {
  const owners: object[] = [];
  for (let each: object | null = instance; each !== null; each = Reflect.getPrototypeOf(each))
    if (Object.hasOwn(each, name)) owners.push(each);
  if (owners.length === 0) owners.push(instance); // A proxy may hide its prototype.
  for (const owner of owners) {
    const names = wrappedNames.get(owner) ?? [];
    if (names.includes(name)) continue;
    wrappedNames.set(owner, [...names, name]);
    const method = Reflect.get(owner, name) as Method;
    Reflect.set(owner, name, function (this: object | undefined, ...args: unknown[]) {
      return wrapper(this ?? owner, args, (passed) => method.apply(this ?? owner, passed));
    });
  }
}
