import { type Catalog, type CatalogEntry, consumerCount, isNeverRead, largestLag } from '../sampling/catalog.js';
import { writeRate } from '../sampling/rates.js';
import { type Sample, oncePerSample, uncheckedTopology } from '../sampling/sample.js';
import { instanceCount, totalRate } from '../services/directory.js';
import { leastHealthy } from '../services/handler-state.js';
import { type KnownService, recentServices } from '../services/service-status.js';
import type { ContractNode, GroupNode, MapEdge, MapNode, ServiceMap } from './api-types.js';

type Contract = Readonly<CatalogEntry>;

/** The contracts that a service uses. */
interface Connections {
  readonly service: KnownService;
  readonly sendsTo: readonly Contract[];
  /** With the groups in which it reads them. */
  readonly reads: ReadonlyMap<Contract, ReadonlySet<string | undefined>>;
}

export const serviceMap = oncePerSample((sample): ServiceMap => {
  const services = recentServices(sample);
  const connections = services.map((service) => connectionsOf(service, sample.catalog));
  const contracts = new Set(connections.flatMap(({ sendsTo, reads }) => [...sendsTo, ...reads.keys()]));
  const announcedGroups = new Set(connections.flatMap(({ reads }) => [...reads.values()].flatMap((each) => [...each])));
  const edges = connections.flatMap(edgesOf);
  const groups = new Map<string, GroupNode>();
  for (const { name, readers } of contracts) {
    for (const { group, members, lag } of readers.values()) {
      if (announcedGroups.has(group)) continue;
      groups.set(group, { id: `group:${group}`, kind: 'group', name: group, members });
      edges.push(edge(`contract:${name}`, `group:${group}`, { lag, state: members === 0 ? 'inactive' : 'running' }));
    }
  }
  const nodes: MapNode[] = [
    ...services.map(({ name, status, live }) => {
      const instances = status === 'unknown' ? undefined : instanceCount(live);
      return { id: `service:${name}`, kind: 'service', name, status, instances } as const;
    }),
    ...[...contracts].map((contract) => contractNode(sample, contract)),
    ...groups.values(),
  ];
  const unchecked = uncheckedTopology(sample);
  return { nodes: nodes.sort(byId), edges: edges.sort(byId), unchecked };
});

/** A process announces a send only after its first one, so those of departed processes keep a restart from changing the map. */
function connectionsOf(service: KnownService, catalog: Catalog): Connections {
  const { live, departed } = service;
  const shown = (name: string): Contract[] => [catalog.get(name) ?? []].flat().filter(({ isInternal }) => !isInternal);
  const sends = [...live, ...departed].flatMap(({ announcement }) => announcement.sends);
  const handlers = (live.length > 0 ? live : departed).flatMap(({ announcement }) => announcement.handlers);
  const reads = new Map<Contract, Set<string | undefined>>();
  for (const { contracts, group } of handlers) {
    for (const contract of contracts.flatMap(shown)) reads.getOrInsert(contract, new Set()).add(group);
  }
  return { service, sendsTo: [...new Set(sends.flatMap(({ contract }) => shown(contract)))], reads };
}

function edgesOf({ service: { name, status, live }, sendsTo, reads }: Connections): MapEdge[] {
  const absent = status === 'unknown' ? status : 'inactive';
  const isOwn = ({ service }: { readonly service: string }): boolean => service === name;
  const outgoing = sendsTo.map((contract) => {
    const rate = totalRate(contract.sends.filter(isOwn));
    return edge(`service:${name}`, `contract:${contract.name}`, {
      rate,
      state: live.length > 0 ? 'running' : absent,
    });
  });
  const incoming = [...reads].map(([contract, groups]) => {
    const handlers = contract.handlers.filter(isOwn);
    const readers = [...contract.readers.values()].filter(({ group }) => groups.has(group));
    return edge(`contract:${contract.name}`, `service:${name}`, {
      // The attempts of a handler with several contracts cannot be attributed to one of them. A table counts none.
      rate: totalRate(
        handlers.filter(({ handler }) => handler.contracts.length === 1 && handler.settings['table'] !== true),
      ),
      lag: largestLag(readers),
      state: leastHealthy(handlers)?.state ?? absent,
    });
  });
  return [...outgoing, ...incoming];
}

function contractNode(sample: Sample, contract: Contract): ContractNode {
  const { name, kind } = contract;
  const isUnread =
    kind === 'topic' ? isNeverRead(contract, contract.sendSeries.size > 0) : consumerCount(contract) === 0;
  return { id: `contract:${name}`, kind, name, perSecond: writeRate(sample, contract, []).perSecond, isUnread };
}

function edge(source: string, target: string, figures: Pick<MapEdge, 'rate' | 'lag' | 'state'>): MapEdge {
  return { id: JSON.stringify([source, target]), source, target, ...figures };
}

function byId(left: { readonly id: string }, right: { readonly id: string }): number {
  return left.id < right.id ? -1 : 1;
}
