// Builds codecs from plain descriptions, so that another process can build the same ones with another release.
import type { Codec, dto, schema } from '@trunkline/nest';

export interface CodecFactories {
  readonly dto: typeof dto;
  readonly schema: typeof schema;
}

/** The building blocks of one kind of codec. */
export interface Family<Type> {
  /** Fields whose schema accepts exactly the values that the codec accepts. */
  readonly exact: Record<string, () => Type>;
  /** Fields that convert their values, or that JSON Schema cannot express. */
  readonly lenient: Record<string, () => Type>;
  /** Ways to nest a type, each with the way to nest its value. */
  readonly wrappers: Record<string, { wrap(inner: Type): Type; value(inner: unknown): unknown }>;
  holding(fields: Record<string, Type>): Type;
  codec(type: Type, factories: CodecFactories): Codec<unknown, never>;
}

/** An object with at most one field, inside some wrappers. */
export interface Recipe {
  readonly field: string | undefined;
  readonly wrappers: readonly string[];
}

/** The values that each field is tried with. `undefined` leaves it out. */
export const VALUES: readonly unknown[] = [
  [undefined, null, true, false, 0, 1, 2, 2.5, -1, 7, 2 ** 60],
  ['', 'a', 'abc', 'ABC', ' abc ', 'abcdef', '1', '1.5', '0xff', '2+1', 'ada@example.com'],
  ['2030-01-31', '2030-01-31T12:00:00Z', '6f1c0f5e-3b0a-4d5e-9c1e-2f6a7b8c9d0e'],
  [[], ['a'], ['a', 'b'], ['a', 1], [1], [{ a: 1 }], [{ a: 1 }, { a: 1 }], [[{ a: 1 }]], {}, { a: 1 }, { b: 1 }],
].flat();

export function fieldNames<Type>({ exact, lenient }: Family<Type>): string[] {
  return [...Object.keys(exact), ...Object.keys(lenient)];
}

export function codecOf<Type>(family: Family<Type>, { field, wrappers }: Recipe, factories: CodecFactories) {
  const { exact, lenient } = family;
  const fields = { id: exact['int']!(), ...(field && { field: (exact[field] ?? lenient[field])!() }) };
  const type = wrappers.reduce((inner, name) => family.wrappers[name]!.wrap(inner), family.holding(fields));
  return family.codec(type, factories);
}

/** The JSON text of a payload whose field has this value. */
export function payloadOf<Type>(family: Family<Type>, { wrappers }: Recipe, field: unknown): string {
  return JSON.stringify(
    wrappers.reduce<unknown>((inner, name) => family.wrappers[name]!.value(inner), { id: 1, field }),
  );
}
