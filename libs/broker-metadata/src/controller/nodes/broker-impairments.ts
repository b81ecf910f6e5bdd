import type { NodeId, Uuid } from '@trunkline/kernel';

/** What keeps a running broker from serving. Each report replaces the broker's previous one. */
export interface ImpairmentReport {
  readonly brokerId: NodeId;
  readonly brokerEpoch: bigint;
  /** The brokers that do not respond to this one. */
  readonly unreachableBrokers: readonly NodeId[];
  /** Whether producers are rejected for lack of space. */
  readonly isDiskFull: boolean;
  /** The broker's in-sync followers that have no space for their leaders' records. */
  readonly stalledReplicas: readonly { readonly topicId: Uuid; readonly partition: number }[];
}

/** A broker that gets no responses from another one. */
export interface SilentLink {
  readonly from: NodeId;
  readonly to: NodeId;
}

/** What the controller knows of the brokers when it decides. */
export interface BrokerFacts {
  /** Whether a broker is neither fenced nor shutting down. */
  isActive(id: NodeId): boolean;
  leadsAny(id: NodeId): boolean;
}

/** The controller's conclusion from all reports. */
export interface Diagnosis {
  /** The brokers that should lead nothing, each with the reason. They include one end of every link in `links`. */
  readonly demoted: ReadonlyMap<NodeId, string>;
  /** The links that have been silent for long enough to act. */
  readonly links: readonly SilentLink[];
}

interface Reported {
  readonly atMs: number;
  readonly isDiskFull: boolean;
  /** Since when each unreachable broker has been reported. */
  readonly silentSinceMs: ReadonlyMap<NodeId, number>;
}

/**
 * Collects the brokers' impairment reports on the active controller, and decides which brokers should lead nothing.
 * The state is in memory only, because brokers repeat a report for as long as it holds. Times are monotonic.
 *
 * Demoting one end of every silent link leaves all leaders, and so all coordinators, on brokers that reach each other.
 */
export class BrokerImpairments {
  readonly #reports = new Map<NodeId, Reported>();

  /** @param sessionTimeoutMs broker.session.timeout.ms, after which a report that was not repeated expires. */
  constructor(private readonly sessionTimeoutMs: number) {}

  record({ brokerId, unreachableBrokers, isDiskFull }: ImpairmentReport, facts: BrokerFacts, nowMs: number): void {
    this.#expire(nowMs);
    const before = this.#reports.get(brokerId)?.silentSinceMs;
    // A link counts only from when both ends are active, so a broker that returns has time to reconnect.
    const silent = unreachableBrokers.filter((id) => id !== brokerId && facts.isActive(id) && facts.isActive(brokerId));
    const silentSinceMs = new Map(silent.map((id) => [id, before?.get(id) ?? nowMs]));
    this.#reports.set(brokerId, { atMs: nowMs, isDiskFull, silentSinceMs });
  }

  /**
   * A link is confirmed when its broker still reports it after a third of the session timeout. By then the other
   * brokers have noticed the same fault, and their reports show which end has it.
   */
  diagnose(facts: BrokerFacts, nowMs: number): Diagnosis {
    this.#expire(nowMs);
    const demoted = new Map<NodeId, string>();
    const reported: SilentLink[] = [];
    const links: SilentLink[] = [];
    for (const [from, { atMs, isDiskFull, silentSinceMs }] of this.#reports) {
      if (!facts.isActive(from)) continue;
      if (isDiskFull) demoted.set(from, 'its disk is almost full');
      for (const [to, sinceMs] of silentSinceMs) {
        if (!facts.isActive(to)) continue;
        reported.push({ from, to });
        if (atMs - sinceMs >= this.sessionTimeoutMs / 3) links.push({ from, to });
      }
    }
    for (const id of bySuspicion(reported, facts)) {
      const open = links.filter(({ from, to }) => !demoted.has(from) && !demoted.has(to));
      const peers = peersOf(id, open);
      if (peers.size > 0) demoted.set(id, `its link to broker ${[...peers].join(' and ')} is silent`);
    }
    return { demoted, links };
  }

  #expire(nowMs: number): void {
    for (const [id, { atMs }] of this.#reports) if (nowMs - atMs > this.sessionTimeoutMs) this.#reports.delete(id);
  }
}

/**
 * Orders the ends of the links by how likely each has the fault: most silent links first. Among equals, a broker that
 * leads nothing comes first, which keeps the choice stable across controllers, and then the one that is unreachable.
 */
function bySuspicion(links: readonly SilentLink[], facts: BrokerFacts): readonly NodeId[] {
  return [...new Set(links.flatMap(({ from, to }) => [from, to]))]
    .map((id) => ({
      id,
      peers: peersOf(id, links).size,
      leads: Number(facts.leadsAny(id)),
      inbound: links.filter(({ to }) => to === id).length,
    }))
    .toSorted((a, b) => b.peers - a.peers || a.leads - b.leads || b.inbound - a.inbound || a.id - b.id)
    .map(({ id }) => id);
}

function peersOf(id: NodeId, links: readonly SilentLink[]): ReadonlySet<NodeId> {
  return new Set(links.flatMap(({ from, to }) => (from === id ? [to] : to === id ? [from] : [])));
}
