import { asError, fromUtf8, printable, utf8 } from '@trunkline/kernel';
import { KafkaError } from '../../error.js';
import type { SaslExchange } from './exchange.js';
import type { OauthToken } from './sasl-options.js';

const SEPARATOR = '\x01';
const TOKEN = /^[A-Za-z0-9._~+/-]+=*$/;
const EXTENSION_NAME = /^[A-Za-z]+$/;
const EXTENSION_VALUE = /^[\x21-\x7e \t\r\n]+$/;

/**
 * OAUTHBEARER (RFC 7628, KIP-255, KIP-342) sends the token in one message. A broker that rejects it replies with a JSON
 * reason and expects one more message, a single 0x01 byte, before it ends the exchange with an error.
 */
export async function oauthExchange(
  provide: () => Promise<OauthToken> | OauthToken,
  about: string,
): Promise<SaslExchange> {
  const { token, extensions = {}, authorizationId = '' } = await provided(provide, about);
  if (!TOKEN.test(token)) throw new KafkaError('MISUSE', 'sasl: the OAUTHBEARER token contains invalid characters');
  let encoded = '';
  for (const [name, value] of Object.entries(extensions)) {
    if (!EXTENSION_NAME.test(name) || name === 'auth' || !EXTENSION_VALUE.test(value))
      throw new KafkaError('MISUSE', `sasl: the extension ${JSON.stringify(name)} has an invalid name or value`);
    encoded += `${name}=${value}${SEPARATOR}`;
  }
  const who = authorizationId === '' ? '' : `a=${escapeName(authorizationId)}`;
  let rejection: string | undefined;
  return {
    first: utf8(`n,${who},${SEPARATOR}auth=Bearer ${token}${SEPARATOR}${encoded}${SEPARATOR}`),
    next: async (challenge) => {
      if (rejection !== undefined) throw new KafkaError('SASL_AUTHENTICATION_FAILED', rejection, { about });
      if (challenge.length === 0) return undefined;
      rejection = `the broker rejected the token: ${printable(fromUtf8(challenge))}`;
      return utf8(SEPARATOR);
    },
  };
}

async function provided(provide: () => Promise<OauthToken> | OauthToken, about: string): Promise<OauthToken> {
  try {
    const result = await provide();
    if (result?.token === undefined) throw new Error('sasl.token must return an object such as { token }');
    return result;
  } catch (reason) {
    if (reason instanceof KafkaError) throw reason;
    const detail = `the OAUTHBEARER token provider failed: ${asError(reason).message}`;
    throw new KafkaError('UNREACHABLE', detail, { about, cause: reason });
  }
}

/** Escapes a name as a `saslname` (RFC 5801). */
export function escapeName(name: string): string {
  return name.replaceAll('=', '=3D').replaceAll(',', '=2C');
}
