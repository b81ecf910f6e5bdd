import 'reflect-metadata';
import { HANDLERS_METADATA, type HandlerMetadata } from './handler-metadata.js';

type Key = string | symbol;

/** The handler decorators of one method. */
export interface Declaration {
  /** The prototype, or for a static method the class, on which the method is declared. */
  readonly owner: object;
  readonly key: Key;
  readonly handlers: readonly HandlerMetadata[];
  /** The functions that were decorated. Another decorator may have replaced them since; they keep their metadata. */
  readonly functions: readonly object[];
}

/** The owners of every declaration in this process. */
const owners = new Set<object>();

/** Records a handler under the method's name, which survives wrapping, and on its function, which mixins copy. */
export function declareHandler(owner: object, key: Key, method: object, metadata: HandlerMetadata): void {
  const { handlers = [], functions = [] } = ownDeclaration(owner, key) ?? {};
  const declaration: Declaration = { owner, key, handlers: [...handlers, metadata], functions: [...functions, method] };
  Reflect.defineMetadata(HANDLERS_METADATA, declaration, owner, key);
  Reflect.defineMetadata(HANDLERS_METADATA, declaration.handlers, method);
  owners.add(owner);
}

/** The declarations on `target` and its prototypes; for each name, the nearest one. */
export function declarationsOf(target: object): Declaration[] {
  const found = new Map<Key, Declaration>();
  for (const owner of prototypeChain(target)) {
    for (const key of Reflect.ownKeys(owner)) {
      const declaration = found.get(key) ?? ownDeclaration(owner, key);
      if (declaration !== undefined) found.set(key, declaration);
    }
  }
  return [...found.values()];
}

/** The declarations of this process that none of `prototypes` has or inherits. */
export function undiscoveredDeclarations(prototypes: Iterable<object>): Declaration[] {
  const covered = new Set([...prototypes].flatMap((prototype) => [...prototypeChain(prototype)]));
  const others = [...owners].filter((owner) => !covered.has(owner));
  return others.flatMap((owner) => declarationsOf(owner).filter((declaration) => declaration.owner === owner));
}

/** Whether a subclass redefines the declared method for `target`. */
export function isOverridden(target: object, { owner, key }: Declaration): boolean {
  return [...prototypeChain(target)].find((each) => Object.hasOwn(each, key)) !== owner;
}

/** Returns a label such as `Billing.onOrder`. `owner` is a prototype or a class. */
export function methodLabel(owner: object, key: Key): string {
  return `${typeof owner === 'function' ? owner.name : owner.constructor.name}.${String(key)}`;
}

function ownDeclaration(owner: object, key: Key): Declaration | undefined {
  const method: unknown = Object.getOwnPropertyDescriptor(owner, key)?.value; // Does not call a getter.
  const current = typeof method === 'function' ? [method] : [];
  const declared: Declaration | undefined = Reflect.getOwnMetadata(HANDLERS_METADATA, owner, key);
  if (declared !== undefined) return { ...declared, functions: [...new Set([...declared.functions, ...current])] };
  const copied: unknown = current[0] && Reflect.getMetadata(HANDLERS_METADATA, current[0]);
  return Array.isArray(copied) ? { owner, key, handlers: copied, functions: current } : undefined;
}

export function* prototypeChain(target: object): Generator<object> {
  let each: object | null = target;
  for (; each !== null && each !== Object.prototype; each = Reflect.getPrototypeOf(each)) yield each;
}
