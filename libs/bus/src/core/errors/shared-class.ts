/**
 * Makes `instanceof` accept the instances of the same class from another copy of Trunkline, which a package of contracts
 * may bring along. Subclasses keep the ordinary check.
 */
export function shareAcrossCopies(type: { readonly prototype: object }, name: string): void {
  const brand = Symbol.for(`trunkline.${name}`);
  Object.defineProperty(type.prototype, brand, { value: true });
  Object.defineProperty(type, Symbol.hasInstance, {
    value(this: unknown, value: unknown): boolean {
      if (this !== type) return Function.prototype[Symbol.hasInstance].call(this, value);
      return typeof value === 'object' && value !== null && brand in (Reflect.getPrototypeOf(value) ?? {});
    },
  });
}
