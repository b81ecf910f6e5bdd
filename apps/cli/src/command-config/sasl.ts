import type { SaslOptions } from '@trunkline/kafka-client';
import { type JaasEntry, asError, parseJaasLine } from '@trunkline/kernel';
import { MECHANISMS } from '../core/context-file.js';
import type { ClientProperties } from './client-properties.js';

const JAAS = 'sasl.jaas.config';

/** The login of a properties file. Throws UsageError if it is incomplete or needs an unsupported mechanism. */
export function saslOf(properties: ClientProperties): SaslOptions {
  const mechanism = properties.choice('sasl.mechanism', MECHANISMS) ?? properties.choice('sasl.mechanisms', MECHANISMS);
  if (mechanism === undefined) {
    const problem = `is missing, and Kafka's default GSSAPI is not supported; set one of ${MECHANISMS.join(', ')}`;
    throw properties.error('sasl.mechanism', problem);
  }
  const line = properties.text(JAAS);
  if (line === undefined) {
    const [username, password] = [properties.text('sasl.username'), properties.text('sasl.password')];
    if (username !== undefined && password !== undefined) return { mechanism, username, password };
    throw properties.error(JAAS, 'is missing; set it, or sasl.username and sasl.password');
  }
  const { options } = loginModule(properties, line);
  const [username, password] = [options.get('username'), options.get('password')];
  if (!username || !password) throw properties.error(JAAS, 'needs the options username and password');
  if (mechanism === 'PLAIN') return { mechanism, username, password };
  return { mechanism, username, password, tokenAuthentication: options.get('tokenauth')?.toLowerCase() === 'true' };
}

function loginModule(properties: ClientProperties, line: string): JaasEntry {
  let entries: readonly JaasEntry[];
  try {
    entries = parseJaasLine(line);
  } catch (reason) {
    const advice = 'it must end with ";", and each of its lines but the last with a backslash';
    throw properties.error(JAAS, `is invalid: ${asError(reason).message}; ${advice}`);
  }
  const [entry] = entries;
  if (entry === undefined || entries.length > 1 || !/^(Plain|Scram)LoginModule$/.test(entry.module)) {
    throw properties.error(JAAS, 'must have one login module, PlainLoginModule or ScramLoginModule');
  }
  // A word processor's quotes would be sent as part of the name and password.
  if (/=\s*[“”„‘’]/.test(line.replace(/"(?:\\.|[^"\\])*"|'(?:\\.|[^'\\])*'/g, '""'))) {
    throw properties.error(JAAS, 'has typographic quotes; replace them with "');
  }
  return entry;
}
