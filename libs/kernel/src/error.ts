/**
 * An expected failure caused by a caller, a peer or a disk, identified by a code from a fixed set.
 *
 * On the broker side the codes are Kafka's error names (`CORRUPT_MESSAGE`); `@trunkline/kafka-protocol` maps them to numbers.
 * `detail` says what was wrong and where. It never contains payload bytes.
 */
export class ApiError<Code extends string = string> extends Error {
  constructor(
    readonly code: Code,
    readonly detail: string = '',
    options?: ErrorOptions,
  ) {
    super(detail === '' ? code : `${code}: ${detail}`, options);
    this.name = 'ApiError';
  }
}

/** The code of a system error (`ENOSPC`, `EADDRINUSE`), or undefined when `reason` is not one. */
export function systemCode(reason: unknown): string | undefined {
  // `instanceof Error` fails inside a vm context, such as Jest's, because Node's own errors belong to another realm.
  if (typeof reason !== 'object' || reason === null) return undefined;
  const code: unknown = Reflect.get(reason, 'code');
  return typeof code === 'string' ? code : undefined;
}

/** Converts any thrown value to an Error, keeping its message. */
export function asError(reason: unknown): Error {
  return reason instanceof Error || Error.isError(reason) ? reason : new Error(String(reason));
}

/** A value that should be a number, for an error message. A string from the environment would otherwise look valid. */
export function shownNumber(value: unknown): string {
  return typeof value === 'string' ? `the string ${JSON.stringify(value)}` : String(value);
}
