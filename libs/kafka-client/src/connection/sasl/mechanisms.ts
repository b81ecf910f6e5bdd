import { utf8 } from '@trunkline/kernel';
import { KafkaError } from '../../error.js';
import type { ClientPorts } from '../../ports.js';
import type { SaslExchange } from './exchange.js';
import { oauthExchange } from './oauth.js';
import type { SaslOptions } from './sasl-options.js';
import { scramExchange } from './scram.js';

/** Starts an exchange. Rejects with MISUSE for credentials that no broker could accept. */
export async function saslExchange(options: SaslOptions, ports: ClientPorts, about: string): Promise<SaslExchange> {
  switch (options.mechanism) {
    case 'PLAIN':
      return plainExchange(options.username, options.password);
    case 'SCRAM-SHA-256':
    case 'SCRAM-SHA-512':
      return scramExchange(options, ports, about);
    case 'OAUTHBEARER':
      return await oauthExchange(options.token, about);
  }
}

/** PLAIN (RFC 4616) has a single message and no challenge. */
function plainExchange(username: string, password: string): SaslExchange {
  if (username === '' || password === '' || username.includes('\0') || password.includes('\0'))
    throw new KafkaError('MISUSE', 'sasl: username and password must not be empty or contain NUL characters');
  return { first: utf8(`\0${username}\0${password}`), next: async () => undefined };
}
