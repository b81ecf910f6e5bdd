import { KafkaError } from '../../error.js';
import type { SaslOptions } from './sasl-options.js';

const UNKNOWN_MECHANISM = 'sasl.mechanism must be PLAIN, SCRAM-SHA-256, SCRAM-SHA-512 or OAUTHBEARER';

/** KafkaJS spells the names in lower case. An unknown one is left to the broker, whose error lists its own. */
export function mechanismOf({ mechanism }: SaslOptions): string {
  if (typeof mechanism !== 'string') throw new KafkaError('MISUSE', UNKNOWN_MECHANISM);
  return mechanism.toUpperCase();
}

/**
 * Reads the options for one login, and throws if it cannot succeed. They are not checked earlier, because a plan
 * needs no credentials, and a getter may supply a new password. Errors never quote a value.
 */
export function checkedSaslOptions(options: SaslOptions): SaslOptions {
  const read = (name: string): unknown => Reflect.get(options, name);
  const text = (name: string): string => {
    const value = read(name);
    const isText = typeof value === 'string' || typeof value === 'number' || ArrayBuffer.isView(value);
    if (isText) return (value as string).toString();
    // Unlike MISUSE, a failed login is retried by a background start, and the secret may arrive later.
    const detail = `sasl.${name} must be a string, got ${value === null ? 'null' : typeof value}`;
    throw new KafkaError('SASL_AUTHENTICATION_FAILED', detail, { advice: 'check that its variable is set' });
  };
  const mechanism = mechanismOf(options);
  if (mechanism === 'OAUTHBEARER') {
    if ('token' in options && typeof options.token === 'function') return { mechanism, token: options.token };
    throw new KafkaError('MISUSE', 'sasl.token must be a function that returns { token }');
  }
  if (mechanism !== 'PLAIN' && mechanism !== 'SCRAM-SHA-256' && mechanism !== 'SCRAM-SHA-512')
    throw new KafkaError('MISUSE', UNKNOWN_MECHANISM);
  const login = { username: text('username'), password: text('password') };
  return { mechanism, ...login, ...(read('tokenAuthentication') === true && { tokenAuthentication: true }) };
}

/** What to check after a broker has rejected the login. */
export function credentialsAdvice(options: SaslOptions): string {
  if (options.mechanism === 'OAUTHBEARER') return 'check the credentials from sasl.token';
  const padded = (['username', 'password'] as const).find((name) => options[name] !== options[name].trim());
  if (padded === undefined) return 'check the credentials in sasl.username and sasl.password';
  return `check the credentials: sasl.${padded} starts or ends with a space or a line break`;
}
