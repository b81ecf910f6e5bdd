import type { Address, Link, Listener, Network } from '@trunkline/kernel';
import { formatAddress } from './address.js';

/** Opens a link to the broker at an address. Returns undefined if no in-process broker has that address. */
export type LinkTo = (address: Address) => Link | undefined;

/**
 * A network of in-process links. A client exchanges the same bytes with an embedded broker as it would over TCP.
 *
 * `linkTo` is called for every address, including those from metadata; for a single embedded broker it is `() =>
 * broker.link()`. Addresses that it does not know go to the fallback network, or fail with ECONNREFUSED if there is
 * none. This network cannot listen.
 */
export class LinkNetwork implements Network {
  constructor(
    private readonly linkTo: LinkTo,
    private readonly fallback?: Network,
  ) {}

  listen(address: Address): Promise<Listener> {
    return Promise.reject(systemError('EADDRNOTAVAIL', address));
  }

  connect(address: Address, timeoutMs: number): Promise<Link> {
    try {
      const link = this.linkTo(address);
      if (link !== undefined) return Promise.resolve(link);
    } catch (reason) {
      return Promise.reject(systemError('ECONNREFUSED', address, reason));
    }
    return this.fallback?.connect(address, timeoutMs) ?? Promise.reject(systemError('ECONNREFUSED', address));
  }
}

function systemError(code: string, address: Address, cause?: unknown): Error {
  return Object.assign(new Error(`${code} ${formatAddress(address)}`, { cause }), { code });
}
