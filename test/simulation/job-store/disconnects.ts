import type { Link, LinkEvents } from '@trunkline/kernel';
import type { BlindPeriod } from '../../e2e/cluster/lease-history.js';
import type { ClusterNode } from '../cluster/node.js';
import type { SimHost } from '../system/host.js';
import { LEASE_MS } from './worker.js';

/** The client's `disconnectGraceMs`, less the drift of a node's clock and the latency of the close. */
const GRACE_MS = 380;
/** A request starts with its size. */
const API_KEY_POSITION = 4;
const CORRELATION_ID_POSITION = 8;

/**
 * Records the one case in which a running worker may outlive its leases: a running node sees the connection of those
 * leases close, and hands out its jobs without a key. A connection that ends with its node excuses nothing.
 * `apiKey` is the request that leases jobs.
 */
export function recordDisconnects(
  host: SimHost,
  nodes: readonly ClusterNode[],
  periods: BlindPeriod[],
  apiKey: number,
): void {
  const { network } = host.ports;
  const connect = network.connect.bind(network);
  network.connect = async (address, timeoutMs): Promise<Link> => {
    const link = await connect(address, timeoutMs);
    const { lifetime } = nodes.find(({ id }) => link.remote.startsWith(`10.0.0.${id}:`))!;
    onLeaseLinkClosed(link, apiKey, () => {
      const { name: worker, nowMs, sim } = host;
      if (!lifetime.alive) return;
      sim.recordFault('lease connection closed', worker);
      periods.push({ worker, fromMs: nowMs + GRACE_MS, toMs: nowMs + LEASE_MS, mayStart: true, isKeylessOnly: true });
    });
    return link;
  };
}

/** Calls `onClosed` when the link closes, if it has carried that request. A subscription holds no leases, so it does not count. */
function onLeaseLinkClosed(link: Link, apiKey: number, onClosed: () => void): void {
  const [open, write] = [link.open.bind(link), link.write.bind(link)];
  let hasLeases = false;
  link.write = (chunks): void => {
    const header = Buffer.concat(chunks, CORRELATION_ID_POSITION + 4);
    hasLeases ||= header.readInt16BE(API_KEY_POSITION) === apiKey && header.readInt32BE(CORRELATION_ID_POSITION) >= 0;
    write(chunks);
  };
  link.open = (events: LinkEvents): void =>
    open({
      data: (bytes) => events.data(bytes),
      drained: () => events.drained(),
      closed: (reason) => {
        if (hasLeases) onClosed();
        events.closed(reason);
      },
    });
}
