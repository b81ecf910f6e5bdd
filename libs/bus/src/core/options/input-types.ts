import { TrunklineError } from '../errors/error.js';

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

/** Throws `MISUSE` if one of these options is neither an object nor undefined, as after `isEnabled && { … }`. */
export function checkObjectOptions(subject: string, options: object, names: readonly string[]): void {
  for (const name of names) {
    const value = (options as Readonly<Record<string, unknown>>)[name];
    if (value !== undefined && (typeof value !== 'object' || value === null))
      throw wrongType(`${subject}: ${name}`, 'an object or undefined', value);
  }
}

/** Like `checkObjectOptions`, for arrays. `null` counts as an empty one. */
export function checkArrayOptions(subject: string, options: object, names: readonly string[]): void {
  for (const name of names) {
    const value: unknown = Reflect.get(options, name) ?? [];
    if (!Array.isArray(value)) throw wrongType(`${subject}: ${name}`, 'an array or undefined', value);
  }
}

/** Throws `MISUSE` for anything but an object. A contract is undefined while its file is still being imported. */
export function checkContract(contract: unknown, subject = 'the contract'): void {
  if (typeof contract === 'object' && contract !== null) return;
  if (contract !== undefined) throw wrongType(subject, 'defined with topic(), queue() or call()', contract);
  const advice = 'the usual cause is a circular import, so move the contract to a file that imports no handlers';
  throw new TrunklineError('MISUSE', `${subject} is undefined; ${advice}`);
}

/** Throws `MISUSE` for a value that cannot be an engine, such as the function that creates one. */
export function checkEngine(engine: unknown): void {
  if (typeof engine === 'function')
    throw new TrunklineError('MISUSE', `engine is a function; call it: ${engine.name}({ … })`);
  if (typeof engine !== 'object' || engine === null || !('capabilities' in engine))
    throw wrongType('engine', 'the result of kafka(), redis(), embedded() or memory()', engine);
}
