import type { AnnouncedContract, AnnouncedHandler, ServerState, GroupState, TopicState } from '@trunkline/bus/engine';
import { baseOf, channelFor, respondersGroup, workersGroup } from '@trunkline/kernel';
import { sumIfKnown } from '../inventory/figures.js';
import type { QueueList, QueueStats } from '../queues/api-types.js';
import type { KnownHandler, KnownProcess, KnownSend, ServiceDirectory } from '../services/directory.js';
import { handlerSeries, sendSeries } from '../services/process-record.js';

export type ChannelKind = 'topic' | 'queue' | 'call';

/** A group that reads or has read a channel. It need not belong to a Trunkline process. */
export interface Reader {
  readonly group: string;
  /** Undefined, like `lag`, if it could not be read. */
  readonly members: number | undefined;
  readonly lag: number | undefined;
}

/** Everything that the engine and the announcements say about one topic, queue or call. */
export interface CatalogEntry {
  readonly name: string;
  kind: ChannelKind;
  isInternal: boolean;
  topic?: TopicState;
  contract?: AnnouncedContract;
  /** Whether `readers` is complete. */
  readonly hasGroupList: boolean;
  /** Whether a broadcast handler would be in `handlers`. */
  readonly hasAnnouncements: boolean;
  readonly readers: Map<string, Reader>;
  /** Those of live processes. */
  readonly sends: KnownSend[];
  readonly handlers: KnownHandler[];
  /** The service of each series in the directory's history, including those of departed processes. */
  readonly sendSeries: Map<string, string>;
  readonly handlerSeries: Map<string, string>;
}

/** Sorted by name. */
export type Catalog = ReadonlyMap<string, Readonly<CatalogEntry>>;

export function buildCatalog(directory: ServiceDirectory, cluster?: ServerState, queues?: QueueList): Catalog {
  const entries = new Map<string, CatalogEntry>();
  const known = {
    hasGroupList: cluster !== undefined && cluster.groupsError === undefined,
    hasAnnouncements: directory.status().state === 'following',
  };
  const entryOf = (name: string): CatalogEntry => {
    const lists = { readers: new Map(), sends: [], handlers: [], sendSeries: new Map(), handlerSeries: new Map() };
    return entries.getOrInsert(name, { name, kind: 'topic', isInternal: false, ...known, ...lists });
  };
  if (cluster !== undefined) addChannels(cluster, entryOf);
  for (const { name } of queues?.queues ?? []) entryOf(name).kind = 'queue';
  for (const { name } of queues?.schedules ?? []) entryOf(name).isInternal = true;
  for (const send of directory.sends()) entryOf(send.send.contract).sends.push(send);
  for (const handler of directory.handlers()) {
    for (const name of handler.handler.contracts) entryOf(name).handlers.push(handler);
  }
  for (const process of [...directory.departed(), ...directory.processes()]) addProcess(process, entries);
  for (const entry of entries.values()) {
    const contract = directory.contract(entry.name);
    if (contract === undefined) continue;
    entry.contract = contract;
    entry.kind = contract.kind === 'topic' || contract.kind === 'queue' ? contract.kind : 'call';
  }
  for (const group of cluster?.groups.values() ?? []) addReader(group, entries);
  for (const stats of [...(queues?.queues ?? []), ...(queues?.schedules ?? [])]) addWorkers(stats, entryOf(stats.name));
  return new Map([...entries].sort(([left], [right]) => (left < right ? -1 : 1)));
}

function addChannels({ topics, groups }: ServerState, entryOf: (name: string) => CatalogEntry): void {
  for (const topic of topics.values()) {
    const { name, isInternal } = topic;
    const isCall = groups.has(respondersGroup(name)) || topics.has(channelFor(name, 'control'));
    const isQueue = topic.isWork ?? groups.has(workersGroup(name));
    Object.assign(entryOf(name), { topic, isInternal, kind: isQueue ? 'queue' : isCall ? 'call' : 'topic' });
  }
}

function addProcess({ announcement }: KnownProcess, entries: ReadonlyMap<string, CatalogEntry>): void {
  const { service, sends, handlers } = announcement;
  for (const send of sends) {
    const entry = entries.get(send.contract);
    if (entry === undefined) continue;
    entry.kind = send.kind === 'publish' ? 'topic' : send.kind === 'enqueue' ? 'queue' : 'call';
    entry.sendSeries.set(sendSeries(service, send), service);
  }
  for (const handler of handlers) {
    const series = handlerSeries(service, handler);
    for (const entry of handler.contracts.flatMap((name) => entries.get(name) ?? [])) {
      entry.kind = kindOfHandler(handler.kind);
      entry.isInternal ||= handler.schedule !== undefined;
      entry.handlerSeries.set(series, service);
    }
  }
}

function kindOfHandler(kind: AnnouncedHandler['kind']): ChannelKind {
  return kind === 'subscribe' ? 'topic' : kind === 'work' ? 'queue' : 'call';
}

/** A group reads the channels in which it has offsets or assignments, and the one that the bus has named it after. */
function addReader(group: GroupState, entries: ReadonlyMap<string, CatalogEntry>): void {
  const add = (channel: string, added: number | undefined): void => {
    const queue = entries.get(baseOf(channel, 'high'));
    const readers = (queue?.kind === 'queue' ? queue : entries.get(channel))?.readers;
    const known = readers?.get(group.name);
    const lag = known === undefined ? added : sumIfKnown([known.lag, added]);
    readers?.set(group.name, { group: group.name, members: group.memberCount, lag });
  };
  const withoutOffset = group.lag === undefined ? undefined : 0;
  for (const { topic, lag } of group.partitions) add(topic, lag);
  for (const name of group.members?.flatMap(({ partitions }) => partitions) ?? [])
    add(name.replace(/\/\d+$/, ''), withoutOffset);
  const [, contract] = /^(.+)\.(?:workers|responders)$/.exec(group.name) ?? [];
  if (contract !== undefined) add(contract, withoutOffset);
}

/** The workers of the job store form no group. They count as one if there are any, or a service has announced some. */
function addWorkers(stats: QueueStats, entry: CatalogEntry): void {
  const { group, sharing, isStored = false, workers = 0, unfinished = 0, groupError } = stats;
  if (groupError !== undefined) return void entry.readers.set(group, { group, members: undefined, lag: undefined });
  // The engine may list such a group before it has had a worker, or with what a move into the store has left behind.
  if (isStored && sharing !== undefined) entry.readers.delete(group);
  if (sharing === undefined || entry.readers.has(group) || workers + entry.handlerSeries.size === 0) return;
  entry.readers.set(group, { group, members: workers, lag: unfinished });
}

/**
 * The workers of a queue or the responders of a call. Undefined if that is unknown. The engine's count comes first,
 * because it includes processes that do not announce themselves.
 */
export function consumerCount(entry: Readonly<CatalogEntry>): number | undefined {
  const { name, kind, readers, handlers, contract, hasGroupList, hasAnnouncements } = entry;
  const group = readers.get(kind === 'queue' ? workersGroup(name) : respondersGroup(name));
  if (group?.members !== undefined) return group.members;
  const announced = handlers.filter(({ handler: { state } }) => state === 'running' || state === 'paused').length;
  if (announced > 0) return announced;
  if (group !== undefined || !hasGroupList) return undefined;
  // The responders of a broadcast call form no group, and a topic may only be named like a call.
  const isAnnounced = contract !== undefined || entry.sends.length > 0;
  return kind === 'queue' || (isAnnounced && hasAnnouncements) ? 0 : undefined;
}

/** Undefined if there is no reader, or the lag of one is unknown. */
export function largestLag(readers: readonly Reader[]): number | undefined {
  const lags = readers.map(({ lag }) => lag);
  return lags.length > 0 && lags.every((lag) => lag !== undefined) ? Math.max(...lags) : undefined;
}

/** Whether a topic is published to, and has neither a group nor an announced subscriber. */
export function isNeverRead(entry: Readonly<CatalogEntry>, isWritten = false): boolean {
  const { sends, readers, handlers, isInternal, hasGroupList, hasAnnouncements } = entry;
  const isPublished = isWritten || sends.length > 0;
  return isPublished && !isInternal && hasGroupList && hasAnnouncements && readers.size + handlers.length === 0;
}
