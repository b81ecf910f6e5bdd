type Method = (this: object, ...args: unknown[]) => Promise<unknown>;
type Wrapper = (receiver: object, args: unknown[], proceed: (args: unknown[]) => Promise<unknown>) => Promise<unknown>;

/** The adapters wrap only one method of each object. */
const wrapped = new WeakSet<object>();

/** Wraps each definition of a method in the prototype chain once, which also covers `super` and other instances. */
export function wrapMethod(instance: object, name: string, wrapper: Wrapper): void {
  const owners: object[] = [];
  for (let each: object | null = instance; each !== null; each = Reflect.getPrototypeOf(each))
    if (Object.hasOwn(each, name)) owners.push(each);
  if (owners.length === 0) owners.push(instance); // A proxy may hide its prototype.
  for (const owner of owners.filter((each) => !wrapped.has(each))) {
    wrapped.add(owner);
    const method = Reflect.get(owner, name) as Method;
    Reflect.set(owner, name, function (this: object | undefined, ...args: unknown[]) {
      return wrapper(this ?? owner, args, (passed) => method.apply(this ?? owner, passed));
    });
  }
}
