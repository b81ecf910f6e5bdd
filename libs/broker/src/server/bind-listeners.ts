import type { Address } from '@trunkline/kernel';
import type { Endpoint } from '@trunkline/broker-metadata';
import type { BrokerConfig } from '../config/broker-config.js';
import { type AdvertisedAddress, SECURITY_PROTOCOLS } from '../config/listeners.js';
import { listenerError } from '../core/start-fault.js';
import type { SecuredListener } from './authenticator.js';
import type { Server } from './server.js';

/** A bound listener. */
export interface BoundListener {
  readonly name: string;
  readonly address: Address;
  /** The address that is advertised to clients. */
  readonly advertised: AdvertisedAddress;
}

/** Binds the configured listeners in order. Rejects with a StartFault. */
export async function bindListeners(
  server: Server,
  config: BrokerConfig,
  securityOf: (name: string) => SecuredListener | undefined,
): Promise<readonly BoundListener[]> {
  const all: BoundListener[] = [];
  for (const { name, address, advertised } of config.listeners) {
    const bound = await server.listen(address, name, securityOf(name)).catch((error: unknown) => {
      throw listenerError(name, address, error);
    });
    const port = advertised.port === 0 && 'port' in bound ? bound.port : advertised.port;
    all.push({ name, address: bound, advertised: { host: advertised.host, port } });
  }
  return all.map((listener) => reachable(listener, all));
}

/** Clients of a Unix socket are given the port of the first TCP listener, which may be known only after binding. */
function reachable(listener: BoundListener, all: readonly BoundListener[]): BoundListener {
  if (listener.advertised.port !== 0) return listener;
  const port = all.find(({ advertised }) => advertised.port !== 0)?.advertised.port ?? 0;
  return { ...listener, advertised: { host: listener.advertised.host, port } };
}

/** The endpoints with which a node registers. */
export function endPointsOf(addresses: readonly BoundListener[], config: BrokerConfig): readonly Endpoint[] {
  return addresses.map(({ name, advertised: { host, port } }) => {
    const securityProtocol = SECURITY_PROTOCOLS.indexOf(config.securityProtocols?.get(name) ?? 'PLAINTEXT');
    return { name, host, port, securityProtocol };
  });
}
