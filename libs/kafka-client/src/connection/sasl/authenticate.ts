import { printable } from '@trunkline/kernel';
import { type AnyApi, SaslAuthenticate, SaslHandshake, errorName } from '@trunkline/kafka-protocol';
import type { BrokerResponse, BodyOf } from '../../cluster/cluster.js';
import { KafkaError } from '../../error.js';
import type { ClientPorts } from '../../ports.js';
import { checkedSaslOptions, credentialsAdvice, mechanismOf } from './checked-options.js';
import type { SaslExchange } from './exchange.js';
import { saslExchange } from './mechanisms.js';
import type { SaslOptions } from './sasl-options.js';

/** SCRAM, the longest mechanism, takes two steps. The limit stops a broker from prolonging the exchange. */
const STEPS_MAX = 4;
const LIFETIME_MS_MAX = 2 ** 31 - 1;

export type SendHandshake = <A extends AnyApi>(api: A, body: BodyOf<A>) => Promise<BrokerResponse<A>>;

/**
 * Runs a SASL exchange on an open connection (KIP-43, KIP-152) and resolves with the session lifetime, where 0 means
 * unlimited. Rejects with SASL_AUTHENTICATION_FAILED or UNSUPPORTED_SASL_MECHANISM and the broker's message.
 */
export async function authenticate(
  given: SaslOptions,
  ports: ClientPorts,
  about: string,
  send: SendHandshake,
): Promise<{ readonly sessionLifetimeMs: number }> {
  const mechanism = mechanismOf(given);
  const handshake = await send(SaslHandshake, { mechanism });
  const { errorCode, mechanisms } = handshake.body;
  if (errorCode !== 0) {
    const known = mechanisms.length === 0 ? '' : `; the broker supports ${mechanisms.join(', ')}`;
    const hasLogins = nameOf(errorCode) !== 'ILLEGAL_SASL_STATE';
    const advice = hasLogins
      ? 'change sasl.mechanism'
      : 'this listener has no login, so remove sasl or use another port';
    throw new KafkaError(nameOf(errorCode), `the broker rejected the mechanism ${mechanism}${known}`, {
      about,
      advice,
    });
  }
  if (handshake.version === 0) {
    const detail = 'SaslHandshake version 1 is required, but the broker supports only version 0';
    throw new KafkaError('UNSUPPORTED_BROKER', detail, { about });
  }
  const options = checkedSaslOptions(given);
  const exchange: SaslExchange = await saslExchange(options, ports, about);
  let message = exchange.first;
  for (let step = 0; step < STEPS_MAX; step++) {
    const { body } = await send(SaslAuthenticate, { authBytes: message });
    if (body.errorCode !== 0) {
      const detail = body.errorMessage ? printable(body.errorMessage) : 'the broker rejected the credentials';
      throw new KafkaError(nameOf(body.errorCode), detail, { about, advice: credentialsAdvice(options) });
    }
    const next = await exchange.next(body.authBytes);
    if (next === undefined) return { sessionLifetimeMs: Math.min(LIFETIME_MS_MAX, Number(body.sessionLifetimeMs)) };
    message = next;
  }
  throw new KafkaError('PROTOCOL_VIOLATION', `${mechanism} did not complete within ${STEPS_MAX} steps`, { about });
}

function nameOf(code: number): Exclude<ReturnType<typeof errorName>, 'NONE'> {
  const name = errorName(code);
  return name === 'NONE' ? 'UNKNOWN_SERVER_ERROR' : name;
}
