import { ZERO_UUID } from '@trunkline/kernel';
import type { AnyType, PrimitiveName } from '@trunkline/kafka-protocol';
import { mutateBatch, mutateBytes } from './mutate-bytes.js';
import type { Round } from './round.js';

const INT8 = [-128, -2, -1, 0, 1, 2, 3, 4, 5, 127];
const INT16 = [...INT8, -32768, 32766, 32767];
const INT32 = [...INT16, -(2 ** 31), 1_000_000, 2 ** 31 - 2, 2 ** 31 - 1];
const STRINGS = ['', ' ', '.', '..', '../x', '*', '\0', '\n', '__proto__', 'constructor', '-1', '1e999', '\u{1F600}'];

const EDGES: Readonly<Record<Exclude<PrimitiveName, 'bytes' | 'records'>, readonly unknown[]>> = {
  bool: [false, true],
  int8: INT8,
  int16: INT16,
  uint16: [0, 1, 65535],
  int32: INT32,
  uint32: [0, 1, 2 ** 32 - 1],
  int64: [...INT32.map(BigInt), -(2n ** 63n), 2n ** 53n - 1n, 2n ** 53n, 2n ** 63n - 1n],
  float64: [-1, 0, 5e-324, 0.5, 1e308, Infinity, NaN],
  uuid: [ZERO_UUID, 'AAAAAAAAAAAAAAAAAAAAAQ', '_____________________w'],
  string: [...STRINGS, '__consumer_offsets', '__transaction_state', '(a+)+$', 'x'.repeat(250), 'x'.repeat(32_767)],
};

export function hasVersion(range: AnyType['nullable'], version: number): boolean {
  return range !== undefined && range[0] <= version && version <= range[1];
}

/** Returns a copy of a message with one field changed. It still encodes, so it gets past the decoder. */
export function mutateField(type: AnyType, version: number, value: unknown, round: Round): unknown {
  const { shape } = type;
  if (value !== null && hasVersion(type.nullable, version) && round.chance(15)) return null;
  if (shape.kind === 'primitive') return mutatePrimitive(shape.name, value, round);
  if (value === null || value === undefined) return shape.kind === 'array' ? [] : value;
  if (shape.kind === 'array') {
    const items = value as readonly unknown[];
    if (items.length === 0 || round.chance(5)) return [];
    const at = round.below(items.length);
    if (round.chance(10)) return [...items, items[at]];
    const changed = mutateField(shape.of, version, items[at], round);
    return round.chance(15) ? [...items, changed] : items.with(at, changed);
  }
  const fields = Object.entries(shape.fields).filter(([, field]) => hasVersion(field.versions, version));
  if (fields.length === 0) return value;
  // Most fields are nested, so lists are picked more often.
  const lists = fields.filter(([, field]) => field.shape.kind === 'array');
  const [name, field] = round.pick(lists.length > 0 && round.chance(40) ? lists : fields);
  const struct = value as Readonly<Record<string, unknown>>;
  const isErrorCode = /errorCode$/i.test(name) && round.chance(90);
  return { ...struct, [name]: isErrorCode ? round.below(135) : mutateField(field, version, struct[name], round) };
}

function mutatePrimitive(name: PrimitiveName, value: unknown, round: Round): unknown {
  if (name === 'bytes' || name === 'records') {
    const bytes = value instanceof Uint8Array ? value : new Uint8Array(0);
    return name === 'records' ? mutateBatch(bytes, round) : mutateBytes(bytes, round);
  }
  const isSmall = (typeof value === 'number' || typeof value === 'bigint') && value > 0 && value < 100;
  if (!isSmall || round.chance(70)) return round.pick(EDGES[name]);
  const step = round.pick([-1, 1]);
  return typeof value === 'bigint' ? value + BigInt(step) : value + step;
}
