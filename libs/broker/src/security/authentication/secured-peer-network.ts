import {
  type Address,
  ApiError,
  type Clock,
  type ConnectOptions,
  type Link,
  type Listener,
  type Logger,
  type Network,
  asError,
  printable,
  systemCode,
} from '@trunkline/kernel';
import { SaslAuthenticate, SaslHandshake, errorName } from '@trunkline/kafka-protocol';
import type { PeerAddress, PeerLogin, PeerNetwork, SendLogin } from '../../peers/peer-network.js';
import type { ClientExchange } from './node-credentials.js';

/** How this node connects to one listener of other nodes. */
export interface PeerRoute {
  readonly network: Network;
  readonly sasl: { readonly mechanism: string; readonly exchange: ClientExchange } | undefined;
}

/** A failure is logged once in this time, and shows in health for as long unless a later attempt succeeds. */
const FAILURE_MS = 30_000;
const FAILURES_MAX = 100;
/** The errors of a node that is down or restarting, which say nothing about security. */
const UNREACHABLE = /^E(CONNREFUSED|CONNRESET|TIMEDOUT|PIPE|HOSTUNREACH|NETUNREACH|NOTFOUND|AI_AGAIN)$/;

/**
 * Connects to other nodes with the security of the listener that each address names. While a cluster moves to another
 * controller listener, some voters are known by the old one and some by the new one.
 */
export class SecuredPeerNetwork implements PeerNetwork {
  readonly #failures = new Map<string, { readonly message: string; readonly sinceMs: number; atMs: number }>();

  constructor(
    private readonly routes: ReadonlyMap<string, PeerRoute>,
    private readonly defaultRoute: PeerRoute,
    private readonly clock: Clock,
    private readonly logger: Logger,
  ) {}

  listen(address: Address, accept: (link: Link) => void): Promise<Listener> {
    return this.defaultRoute.network.listen(address, accept);
  }

  async connect(address: PeerAddress, timeoutMs: number, options?: ConnectOptions): Promise<Link> {
    const { network, sasl } = this.#routeOf(address);
    try {
      const link = await network.connect(address, timeoutMs, options);
      if (sasl === undefined) this.#failures.delete(textOf(address));
      return link;
    } catch (reason) {
      if (!UNREACHABLE.test(systemCode(reason) ?? 'ECONNRESET')) this.#failed(address, reason);
      throw reason;
    }
  }

  loginFor(address: PeerAddress): PeerLogin | undefined {
    const { sasl } = this.#routeOf(address);
    if (sasl === undefined) return undefined;
    return async (send) => {
      try {
        const lifetimeMs = await logIn(sasl.mechanism, sasl.exchange, send);
        this.#failures.delete(textOf(address));
        return lifetimeMs;
      } catch (reason) {
        if (!(reason instanceof ApiError)) this.#failed(address, reason); // An ApiError is about the connection.
        throw reason;
      }
    };
  }

  problems(): readonly string[] {
    const recent = [...this.#failures.values()].filter(({ atMs }) => this.clock.monotonicMs() - atMs < FAILURE_MS);
    return recent.map(({ message }) => message);
  }

  #routeOf({ name }: PeerAddress): PeerRoute {
    return this.routes.get(name ?? '') ?? this.defaultRoute;
  }

  #failed(address: Address, reason: unknown): void {
    const [where, atMs] = [textOf(address), this.clock.monotonicMs()];
    const known = this.#failures.get(where);
    if (known !== undefined && atMs - known.sinceMs < FAILURE_MS) return void (known.atMs = atMs);
    const message = `cannot authenticate with the node at ${where}: ${printable(asError(reason).message)}`;
    this.logger.error(message);
    if (this.#failures.size >= FAILURES_MAX) this.#failures.clear();
    this.#failures.set(where, { message, sinceMs: atMs, atMs });
  }
}

async function logIn(mechanism: string, exchange: ClientExchange, send: SendLogin): Promise<number> {
  const { errorCode, mechanisms } = await send(SaslHandshake, { mechanism });
  if (errorCode !== 0)
    throw new Error(`${errorName(errorCode)} for ${mechanism}; it enables [${mechanisms.join(', ')}]`);
  let lifetimeMs = 0;
  await exchange(async (authBytes) => {
    const response = await send(SaslAuthenticate, { authBytes });
    if (response.errorCode !== 0) throw new Error(response.errorMessage ?? errorName(response.errorCode));
    lifetimeMs = Number(response.sessionLifetimeMs);
    return response.authBytes;
  });
  return lifetimeMs > 0 ? lifetimeMs : Infinity;
}

function textOf(address: Address): string {
  return 'path' in address ? address.path : `${address.host}:${address.port}`;
}
