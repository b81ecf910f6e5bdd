/** A setting is invalid. The message is meant for the person who starts the service. */
export class ConfigError extends Error {}

/** Reads an integer from an environment variable. Returns `defaultValue` if the variable is unset or empty. */
export function envNumber(
  environment: Readonly<Record<string, string | undefined>>,
  name: string,
  defaultValue: number,
  min: number,
  max: number,
): number {
  const text = environment[name]?.trim() ?? '';
  if (text === '') return defaultValue;
  const value = Number(text);
  if (/^\d+$/.test(text) && value >= min && value <= max) return value;
  throw new ConfigError(`${name}=${text}: expected an integer from ${min} to ${max}`);
}
