import { CLIENT_SOFTWARE_VERSIONS, EXTENSION_SOFTWARE_NAME } from '@trunkline/protocol';
import type { RequestContext } from './request-context.js';

const KINDS = ['earlierRelease', 'withoutJobStore'] as const;
type Kind = (typeof KINDS)[number];

/** This broker's connections from Trunkline clients that cannot follow a queue into the job store. */
export class EarlierConnections {
  readonly #connections = new Map<number, { readonly kind: Kind } & Pick<RequestContext, 'login'>>();
  /** The `closed` signals of the connections from Trunkline's other clients. */
  readonly #current = new WeakSet<AbortSignal>();

  /** Handles the software that a connection names in ApiVersions. Later requests do not undo that. */
  identified(name: string, version: string, { connectionId, closed, login }: RequestContext): void {
    const kind = KINDS.find((one) => CLIENT_SOFTWARE_VERSIONS[one] === version);
    if (name !== EXTENSION_SOFTWARE_NAME) return;
    if (kind === undefined) return void this.#current.add(closed);
    if (closed.aborted || this.#connections.has(connectionId)) return;
    this.#connections.set(connectionId, { kind, login });
    closed.addEventListener('abort', () => this.#connections.delete(connectionId), { once: true });
  }

  /** Whether the connection is from a Trunkline client that uses the job store. */
  isCurrent({ closed }: RequestContext): boolean {
    return this.#current.has(closed);
  }

  /** ApiVersions precedes the login, so connections count only once they have authenticated. */
  count(): Record<Kind, number> {
    const counts = { earlierRelease: 0, withoutJobStore: 0 };
    for (const { kind, login } of this.#connections.values()) if (login?.isAuthenticated !== false) counts[kind] += 1;
    return counts;
  }
}
