import { TrunklineError } from './error.js';

/** True for a `Uint8Array` or `Buffer`, including one from another realm. */
export function isBytes(value: unknown): value is Uint8Array {
  return value instanceof Uint8Array || (ArrayBuffer.isView(value) && typeName(value) === 'Uint8Array');
}

/** The type of a value for an error message: `number`, `null`, `Map`. It never includes the value. */
export function typeName(value: unknown): string {
  if (value === null) return 'null';
  return typeof value === 'object' ? Object.prototype.toString.call(value).slice('[object '.length, -1) : typeof value;
}

/** The error for an input whose type is wrong, which the compiler cannot prevent for JavaScript or `any`. */
export function wrongType(subject: string, expected: string, value: unknown): TrunklineError {
  return new TrunklineError('MISUSE', `${subject} must be ${expected}, got ${typeName(value)}`);
}

/** Throws `MISUSE` for an option that would otherwise be ignored. `known` has at least two names. */
export function checkOptionNames(subject: string, options: object, known: readonly string[]): void {
  const [unknown] = Object.entries(options).find(([name, value]) => value !== undefined && !known.includes(name)) ?? [];
  if (unknown === undefined) return;
  const names = known.length === 1 ? known[0] : `${known.slice(0, -1).join(', ')} or ${known.at(-1)}`;
  throw new TrunklineError('MISUSE', `${subject} has no option ${JSON.stringify(unknown)}; use ${names}`);
}
