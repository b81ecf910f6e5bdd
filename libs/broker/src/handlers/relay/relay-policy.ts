import type { Address } from '@trunkline/kernel';
import { canonicalIp } from '@trunkline/broker-metadata';
import type { BrokerConfig } from '../../config/broker-config.js';
import { ListenerSettings } from '../../security/listener-settings.js';
import type { RelayedClient } from '../../server/request-context.js';

export const RELAY_SETTING = 'trunkline.relay.max.connections';

/** Why this node neither relays nor accepts the clients of a listener. Undefined if it does. */
export function listenerRestriction(config: BrokerConfig, listenerName: string): string | undefined {
  const { isBroker, interBrokerListener } = config.cluster;
  if (config.integer(RELAY_SETTING) === 0) return `${RELAY_SETTING} is 0`;
  const controllerListeners =
    config
      .text('controller.listener.names')
      ?.toUpperCase()
      .split(/\s*,\s*/) ?? [];
  if (!isBroker || (controllerListeners.includes(listenerName) && listenerName !== interBrokerListener))
    return 'connections to a controller are not relayed';
  const client = new ListenerSettings(config, listenerName);
  const between = new ListenerSettings(config, interBrokerListener);
  if (client.usesTls && !between.usesTls)
    return `listener ${listenerName} uses TLS, and the inter-broker listener does not`;
  if (requiresAuthentication(client) && !between.usesSasl && between.clientAuth === 'none')
    return `listener ${listenerName} requires authentication, and the inter-broker listener does not`;
  return undefined;
}

/** Why this broker does not accept a client from the broker at `relayHost`. Undefined if it does. */
export function clientRestriction(config: BrokerConfig, client: RelayedClient, relayHost: string): string | undefined {
  const { principal, host, listenerName } = client;
  if (principal === undefined && requiresAuthentication(new ListenerSettings(config, listenerName)))
    return `listener ${listenerName} requires authentication on this broker`;
  if (isLocalHost(relayHost)) return undefined;
  // Being on another machine must not earn the rights of being on this one.
  if (isLocalHost(host)) return "the client's address is valid only on the relaying broker's machine";
  const isLocalListener = config.listeners.some(({ name, address }) => name === listenerName && isLocal(address));
  return isLocalListener ? `listener ${listenerName} accepts only local clients on this broker` : undefined;
}

function requiresAuthentication({ usesSasl, clientAuth }: ListenerSettings): boolean {
  return usesSasl || clientAuth === 'required';
}

function isLocal(address: Address): boolean {
  return 'path' in address || address.host === 'localhost' || isLoopback(address.host);
}

/** The peers of Unix sockets and in-process links have no IP address. */
function isLocalHost(host: string): boolean {
  return canonicalIp(host) === undefined || isLoopback(host);
}

function isLoopback(host: string): boolean {
  const ip = canonicalIp(host);
  return ip === '0:0:0:0:0:0:0:1' || ip?.startsWith('127.') === true;
}
