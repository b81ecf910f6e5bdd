import { canonicalIp } from '@trunkline/broker-metadata';
import type { BrokerConfig } from '../../config/broker-config.js';
import { parseListenerSetting } from '../../config/listener-setting-names.js';
import { ListenerSettings } from '../listener-settings.js';

const LOOPBACK = /^(localhost|127(\.\d+){3}|::1)$/i;
/** The host of a listener between the nodes of an embedded cluster, which has no socket. */
const IN_PROCESS_NODE = /^node-\d+\.in-process$/;
/** The host of an `http:` URL. */
const UNENCRYPTED_HOST = /^http:\/\/(?:\[([^\]]+)\]|([^:/?#]+))/i;

/** What the operator should know about listeners that are less protected than they may seem. */
export function listenerWarnings(config: BrokerConfig): readonly string[] {
  const warnings: string[] = [];
  for (const { name, address } of config.listeners) {
    if ('path' in address || LOOPBACK.test(address.host) || IN_PROCESS_NODE.test(address.host)) continue;
    const settings = new ListenerSettings(config, name);
    const where = `listener ${name} on ${address.host || 'all interfaces'}`;
    const readable = settings.list('sasl.enabled.mechanisms').filter((mechanism) => !mechanism.startsWith('SCRAM'));
    if (!settings.usesSasl && settings.clientAuth !== 'required') {
      warnings.push(
        `${where} accepts clients without authentication; use SASL_SSL, or SSL with ssl.client.auth=required`,
      );
    } else if (!settings.usesTls && readable.length > 0) {
      warnings.push(`${where} receives ${readable.join(' and ')} credentials unencrypted; use SASL_SSL`);
    }
  }
  const named = new Set(
    [...config.statics.values.keys()].flatMap((name) => parseListenerSetting(name)?.listener ?? []),
  );
  for (const name of named) {
    if ((config.securityProtocols?.get(name) ?? 'PLAINTEXT') !== 'PLAINTEXT') continue;
    warnings.push(
      `the listener.name.${name.toLowerCase()}.* settings have no effect: no such listener uses TLS or SASL`,
    );
  }
  for (const host of config.limits.connectionsPerHostOverrides.keys()) {
    if (canonicalIp(host) === undefined)
      warnings.push(`max.connections.per.ip.overrides does not resolve host names; use the address of ${host}`);
  }
  return [...warnings, ...config.listeners.flatMap(({ name }) => saslWarnings(new ListenerSettings(config, name)))];
}

function saslWarnings(settings: ListenerSettings): readonly string[] {
  if (!settings.usesSasl) return [];
  const warnings: string[] = [];
  const isRequiredElsewhere = settings.text('ssl.client.auth')?.toLowerCase() === 'required';
  if (settings.usesTls && isRequiredElsewhere && settings.clientAuth === 'none') {
    const own = settings.prefixed('ssl.client.auth');
    warnings.push(`ssl.client.auth does not apply to the SASL listener ${settings.name}; set ${own}`);
  }
  if (!settings.list('sasl.enabled.mechanisms').includes('OAUTHBEARER')) return warnings;
  for (const setting of ['sasl.oauthbearer.jwks.endpoint.url', 'sasl.oauthbearer.token.endpoint.url']) {
    const [, ipv6, name] = UNENCRYPTED_HOST.exec(settings.of('OAUTHBEARER').text(setting) ?? '') ?? [];
    if (!LOOPBACK.test(ipv6 ?? name ?? 'localhost'))
      warnings.push(`${setting} of listener ${settings.name} is not encrypted, so logins can be forged; use https`);
  }
  return warnings;
}
