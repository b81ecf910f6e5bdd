import type { NodeId } from '@trunkline/kernel';
import { ApiVersions } from '@trunkline/kafka-protocol';
import type { NodePeers } from './node-peers.js';
import { VERSIONS_REQUEST } from './peer-versions.js';

export interface SilenceDetectorOptions {
  readonly peers: Pick<NodePeers, 'request' | 'receivedBytes' | 'disconnect'>;
  /** Selects the connections that share one address of a node, by name. */
  readonly isWatched: (connectionName: string) => boolean;
  /** The connection for pings. It must be watched. */
  readonly pingConnectionName: string;
  /** The interval at which {@link SilenceDetector.check} is called. */
  readonly checkMs: number;
}

interface Watched {
  receivedBytes: number;
  /** The checks in a row that found nothing received. */
  quietChecks: number;
  isPinging: boolean;
}

/** A node is silent after this many checks in a row without a byte from it. */
export const SILENT_CHECKS = 8;
/** Longer than an idle fetch or the heartbeat interval, so that links in use need no pings. */
const PING_CHECKS = 3;
const PING_TIMEOUT_CHECKS = 4;

/**
 * Finds the nodes that have gone silent, and closes the connections to them. TCP would retransmit on those at doubling
 * intervals, and so stay silent for up to as long again after the fault has ended.
 *
 * Slowness is not silence. Any byte on any connection counts, and a quiet node is pinged with a request that needs no
 * disk and has no throttle. Checks are counted instead of time, so a stall of this process counts as one check.
 */
export class SilenceDetector {
  #watched = new Map<NodeId, Watched>();

  constructor(private readonly options: SilenceDetectorOptions) {}

  /** Checks these nodes, forgets all others, and returns the silent ones. */
  check(ids: readonly NodeId[]): readonly NodeId[] {
    this.#watched = new Map(ids.map((id) => [id, this.#checkOne(id)]));
    return [...this.#watched].flatMap(([id, { quietChecks }]) => (quietChecks >= SILENT_CHECKS ? [id] : []));
  }

  #checkOne(id: NodeId): Watched {
    const { peers, isWatched } = this.options;
    const node = this.#watched.get(id) ?? { receivedBytes: -1, quietChecks: 0, isPinging: false };
    const receivedBytes = peers.receivedBytes(id, isWatched);
    node.quietChecks = receivedBytes === node.receivedBytes ? node.quietChecks + 1 : 0;
    node.receivedBytes = receivedBytes;
    // Once is enough: a later connection either gets a response to its handshake or times out.
    if (node.quietChecks === SILENT_CHECKS) peers.disconnect(id, isWatched, 'has gone silent');
    if (node.quietChecks >= PING_CHECKS && !node.isPinging) void this.#ping(id, node);
    return node;
  }

  /** The response counts through its bytes, so the outcome does not matter. */
  async #ping(id: NodeId, node: Watched): Promise<void> {
    const { peers, pingConnectionName: connectionName, checkMs } = this.options;
    node.isPinging = true;
    const timeoutMs = PING_TIMEOUT_CHECKS * checkMs;
    await peers.request(id, ApiVersions, VERSIONS_REQUEST, { connectionName, timeoutMs }).catch(() => {});
    node.isPinging = false;
  }
}
