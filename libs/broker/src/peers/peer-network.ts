import type { Address, Network } from '@trunkline/kernel';
import type { AnyApi } from '@trunkline/kafka-protocol';
import type { PeerRequest, PeerResponse } from './peers.js';

/** The address of another node. `name` is its listener, which determines the security. Default: the controller's. */
export type PeerAddress = Address & { readonly name?: string };

/** Sends one request of a login, ahead of the requests that wait for it. */
export type SendLogin = <A extends AnyApi>(api: A, request: PeerRequest<A>) => Promise<PeerResponse<A>>;

/** Logs in on an open connection, and resolves with the session's lifetime in ms; Infinity if it does not expire. */
export type PeerLogin = (send: SendLogin) => Promise<number>;

/** The network between nodes. A plain {@link Network} is one without security. */
export interface PeerNetwork extends Network {
  /** The login that the listener at this address requires, if any. */
  loginFor?(address: PeerAddress): PeerLogin | undefined;
}
