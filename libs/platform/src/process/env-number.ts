/** An environment variable has an invalid value. The message is meant for the person who starts the program. */
class EnvironmentFault extends Error {
  override readonly name = 'EnvironmentFault';
}

/**
 * Reads an integer from an environment variable. Returns `defaultValue` if the variable is unset or empty.
 *
 * @throws {EnvironmentFault} with the variable's name, its value and the valid range.
 */
export function envNumber(
  environment: Readonly<Record<string, string | undefined>>,
  name: string,
  defaultValue: number,
  min: number,
  max: number,
): number {
  const text = environment[name]?.trim();
  if (text === undefined || text === '') return defaultValue;
  const value = Number(text);
  // Number() also accepts 0x10, 1e3 and 4.0, which are unlikely to be intended for a port or a count.
  if (!/^-?\d+$/.test(text) || value < min || value > max) {
    throw new EnvironmentFault(`${name}=${text}: expected an integer from ${min} to ${max}`);
  }
  return value;
}
