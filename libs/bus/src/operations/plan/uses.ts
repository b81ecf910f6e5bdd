import { channelFor, limitGroup, respondersGroup, workersGroup } from '@trunkline/kernel';
import { expirySpec } from '../../pipeline/consume/delivery/expiry-notices.js';
import type { ConsumerSpec } from '../../pipeline/consume/consumer-spec.js';
import type { HandlerConsumer } from '../../pipeline/consume/handler-consumer.js';
import { type Channels, channelsOf } from '../../core/channels.js';
import { keepsJobPayloads } from '../../core/messages/claims.js';
import type { BusContext } from '../../core/context.js';
import { type Contract, isBroadcastCall, isCall, isTracked } from '../../core/contracts/contract.js';
import { eventKindsOf } from '../../core/contracts/event-kinds.js';
import { deadLetterChannels } from '../../core/dead-letter-channels.js';
import type { ChannelSpec, ResourceUse } from '../../core/engine.js';
import { stateChannels } from '../../queues/log-store/jobs/state-writer.js';
import { delayLogSpec, forwarderSubscription } from '../../queues/log-store/delays/delay-log.js';
import type { Delays } from '../../queues/log-store/delays/delays.js';
import { checkpointedGroupOf, deadLetterGroupOf } from '../checks/loss-monitor.js';
import type { AnyQueue } from '../../queues/queue-backend.js';
import { type StoreSelector } from '../../queues/store-selector.js';
import { kindsChannel } from '../../pipeline/telemetry/kind-reporter.js';
import { redriveSpec } from '../../pipeline/redrives/records.js';
import type { TelemetrySettings } from '../../pipeline/telemetry/telemetry-options.js';
import type { Declarations } from './declarations.js';

/** The parts of a bus that decide which channels and groups it uses. */
export interface UseSources extends Pick<BusContext, 'service' | 'groupService' | 'engine' | 'shared' | 'claims'> {
  readonly channels: Channels;
  readonly delays: Pick<Delays, 'logOf'>;
  /** Whether a queue, or the schedule with these ticks, is in the job store. */
  readonly isStored: (name: string) => boolean;
  /** The channels that the schedules have on the log-based store. */
  readonly schedules: ReadonlySet<string>;
  readonly inbox: { readonly spec: ChannelSpec };
  readonly consumers: readonly ConsumerSpec[];
  readonly declarations: Pick<Declarations, 'sends' | 'reads' | 'manages' | 'finalJobs' | 'limits'>;
  readonly telemetry: TelemetrySettings;
}

/** The queues in `unopened` count as queues of the job store, which they would have become. */
export function useSources(
  components: Omit<UseSources, 'consumers' | 'schedules' | 'isStored'> & { readonly stores: StoreSelector },
  handlers: Iterable<HandlerConsumer>,
  unopened: readonly string[] = [],
): UseSources {
  const all = [...handlers];
  return {
    ...components,
    consumers: all.map(({ spec }) => spec),
    schedules: new Set(all.filter(({ spec }) => spec.recurrence !== undefined).map(({ spec }) => spec.channel)),
    isStored: (name) => unopened.includes(name) || components.stores.isStored(name),
  };
}

/**
 * Lists what a bus does with channels and groups, except replies to other processes. Every name and spec comes from the
 * function that the running bus uses for it.
 */
export function usesOf(sources: UseSources): ResourceUse[] {
  return [
    ...essentialUses(sources),
    ...redriveUses(sources),
    ...repairUses(sources),
    ...removalUses(sources),
    ...moveUses(sources),
    ...holdUses(sources),
  ];
}

/** The uses without which a bus does not start. */
function essentialUses(sources: UseSources): ResourceUse[] {
  const { consumers, declarations } = sources;
  return [
    ...consumers.flatMap((spec) => handlerUses(sources, spec)),
    ...declarations.sends.flatMap((contract) => senderUses(sources, contract)),
    ...declarations.finalJobs.flatMap((queue) => contractUses(sources, `final jobs in ${queue.name}`, 'write', queue)),
    ...declarations.reads.flatMap((contract) => readerUses(sources, contract)),
    ...[...declarations.manages].flatMap(([group, contract]) => managerUses(sources, group, contract)),
  ];
}

/** What redriven events need. The ACLs of an existing installation may lack it. */
function redriveUses({ consumers, declarations, shared }: UseSources): ResourceUse[] {
  const subscribers = consumers.flatMap(({ name: by, redrives }): ResourceUse[] => {
    if (redrives === undefined) return [];
    const own = (['read', 'write'] as const).map((kind) => ({ by, kind, spec: redrives.spec, isOnDemand: true }));
    return [...own, ...reads(by, [shared.pauses])];
  });
  const managers = managedSubscribers(declarations).flatMap((group) => [
    ...writes(`manage ${group}`, [redriveSpec(group)]),
    ...reads(`backlog of ${group}`, [redriveSpec(group)]),
  ]);
  return [...subscribers, ...managers];
}

/** What keeps failed jobs and their dead letters in agreement. The ACLs of an existing installation may lack it. */
function repairUses(sources: UseSources): ResourceUse[] {
  const { consumers, declarations, isStored } = sources;
  const hooks = consumers.flatMap(({ name: by, failuresOf: queue }) => {
    if (queue === undefined) return [];
    const markers = reads(by, [deadLetterChannels(workersGroup(queue.name)).markers]);
    if (!isTracked(queue)) return markers;
    const state = isStored(queue.name)
      ? contractUses(sources, by, 'read', queue)
      : reads(by, stateChannels(queue.name));
    return [...markers, ...state];
  });
  const handles = declarations.reads.filter(isTracked).flatMap((queue) => {
    const by = `retries of ${queue.name}`;
    const { letters, markers } = deadLetterChannels(workersGroup(queue.name));
    return [...reads(by, [letters, markers]), ...writes(by, [markers])];
  });
  const managed = [...declarations.manages].filter(([, { name }]) => !isStored(name));
  return [...hooks, ...handles, ...managed.flatMap(([group, contract]) => jobStateUses(`manage ${group}`, contract))];
}

/** The large payload of a removed job is deleted only if no failure hook or subscriber may need it. */
function removalUses(sources: UseSources): ResourceUse[] {
  if (!keepsJobPayloads(sources)) return [];
  const queues = [...sources.declarations.reads, ...sources.declarations.manages.values()].filter(isTracked);
  return queues.map(({ name }) => ({ by: `large payloads of ${name}`, kind: 'companions', queue: name }));
}

/** A move commits the positions of a group, which takes the rights of its members. */
function moveUses(sources: UseSources): ResourceUse[] {
  return [...sources.declarations.manages].flatMap(([group, contract]): ResourceUse[] => {
    const by = `move ${group}`;
    return contract.kind === 'topic'
      ? [{ by, kind: 'purge', group }, ...contractUses(sources, by, 'read', contract)]
      : [];
  });
}

/** Reading or ending a hold takes the right of the limit's handlers. */
function holdUses({ declarations }: UseSources): ResourceUse[] {
  return [...declarations.limits].map((name) => ({ by: `holds of ${name}`, kind: 'permits', group: limitGroup(name) }));
}

/** The uses that a bus can do without. */
export function optionalUsesOf({ telemetry, shared, consumers, channels, groupService }: UseSources): ResourceUse[] {
  const withKinds = consumers.filter(({ channel, mode }) => {
    const contract = channels.contractOf(channel);
    return mode.kind === 'group' && contract !== undefined && eventKindsOf(contract).size > 0;
  });
  const features = ['announcements', 'journal'] as const;
  const enabled = features.filter((feature) => telemetry[feature] !== undefined);
  const [by, kinds] = ['new event kinds', kindsChannel(groupService)];
  const kindUses = [...reads(by, [shared.announcements, kinds]), ...writes(by, [kinds])];
  // A subscriber has the rights on its redrive channel already, but cannot create it for the events that it has skipped.
  const copied = withKinds.flatMap(({ channels: [own], redrives }) => (own?.isExternal ? [] : (redrives?.spec ?? [])));
  return [
    ...enabled.flatMap((feature) => writes(feature, [shared[feature]])),
    ...(withKinds.length > 0 && enabled.includes('announcements') ? kindUses : []),
    ...writes('skipped event kinds', copied),
    ...lossUses(shared.checkpoints, consumers),
    ...consumers.flatMap(letterCleanupUses),
  ];
}

/** On Apache Kafka, positions expire, and a group then needs its checkpoints to skip and repeat nothing. */
export function positionUses({ engine, shared, consumers, declarations }: UseSources): ResourceUse[] {
  const isCombined = engine.capabilities.combination !== undefined;
  const groups = consumers.filter(
    (spec) => checkpointedGroupOf(spec) !== undefined && !(isCombined && spec.isWork === true),
  );
  const by = 'checkpoints of positions';
  const own = groups.length === 0 ? [] : [...reads(by, [shared.checkpoints]), ...writes(by, [shared.checkpoints])];
  const moves = managedSubscribers(declarations).flatMap((group) => writes(`move ${group}`, [shared.checkpoints]));
  return [...own, ...moves];
}

/** The managed groups that read a topic. */
function managedSubscribers({ manages }: UseSources['declarations']): string[] {
  return [...manages].flatMap(([group, { kind }]) => (kind === 'topic' ? [group] : []));
}

/** See `LossMonitor`. */
function lossUses(checkpoints: ChannelSpec, consumers: readonly ConsumerSpec[]): ResourceUse[] {
  const by = 'loss detection';
  const markers = consumers
    .flatMap((spec) => deadLetterGroupOf(spec) ?? [])
    .map((group) => deadLetterChannels(group).markers);
  if (markers.length === 0 && consumers.every((spec) => checkpointedGroupOf(spec) === undefined)) return [];
  return [...reads(by, [checkpoints, ...markers]), ...writes(by, [checkpoints])];
}

/** See `deleteResolvedLetters`. It also reads the markers, as loss detection does. */
function letterCleanupUses({ deadLetters }: ConsumerSpec): ResourceUse[] {
  const by = 'dead-letter cleanup';
  return deadLetters === undefined
    ? []
    : [...reads(by, [deadLetters]), { by, kind: 'delete', channel: deadLetters.channel }];
}

/** The declared queues whose channels {@link channelsAtStart} includes. */
export function queuesAtStart({ engine, declarations }: UseSources): AnyQueue[] {
  const others = engine.capabilities.createsChannels
    ? []
    : [...declarations.reads, ...declarations.finalJobs, ...declarations.manages.values()];
  return [...declarations.sends, ...others].filter((contract) => contract.kind === 'queue');
}

/**
 * The channels that a bus ensures at start besides those of its handlers. An engine that creates none gets all, so that
 * one error names every missing channel, including those that are otherwise created on first use.
 */
export function channelsAtStart(sources: UseSources): ChannelSpec[] {
  const { engine, declarations } = sources;
  if (engine.capabilities.createsChannels) return declarations.sends.flatMap((each) => channelsUsed(sources, each));
  return essentialUses(sources).flatMap((use) => ('spec' in use ? [use.spec] : []));
}

/** A queue of the engine's job store has one channel, and the schedules of a service share one. */
function channelsUsed({ isStored, schedules, groupService }: UseSources, contract: Contract): readonly ChannelSpec[] {
  if (!isStored(contract.name)) return channelsOf(contract);
  if (schedules.has(contract.name)) return [{ channel: channelFor(groupService, 'schedules'), isWork: true }];
  return channelsOf(contract).slice(0, 1);
}

/** The uses of a contract's own channels. */
function contractUses(sources: UseSources, by: string, kind: 'read' | 'write', contract: Contract): ResourceUse[] {
  const isStored = sources.isStored(contract.name);
  return channelsUsed(sources, contract).map((spec) => ({ by, kind, spec, ...(isStored && { isStored }) }));
}

function handlerUses(sources: UseSources, consumer: ConsumerSpec): ResourceUse[] {
  const { name: by, channel, mode, permitGroup } = consumer;
  const contract = sources.channels.contractOf(channel);
  const uses = writes(by, consumer.deadLetters === undefined ? [] : [consumer.deadLetters]);
  if (contract?.kind === 'queue')
    uses.push(
      ...workerUses(sources, consumer, contract),
      ...usesForOthers(sources, contract),
      ...cleanupUses(sources, consumer),
    );
  else {
    const own = consumer.channels.filter((spec) => spec.channel !== consumer.deadLetters?.channel);
    uses.push(...reads(by, own), ...groupUses(consumer));
  }
  if (mode.kind === 'group') uses.push(...reads(by, [sources.shared.pauses]));
  for (const group of [permitGroup, consumer.limitGroup])
    if (group !== undefined) uses.push({ by, kind: 'permits', group });
  if (contract?.kind === 'stream' || contract?.kind === 'upload') uses.push(...reads(by, [sources.inbox.spec]));
  return uses;
}

function groupUses({
  name: by,
  channel,
  preferred = [],
  mode,
  order,
  transactional = false,
}: ConsumerSpec): ResourceUse[] {
  if (mode.kind !== 'group') return [];
  const subscription = { channels: [channel, ...preferred], preferred, mode, order, transactional };
  return [{ by, kind: 'join', subscription }];
}

function workerUses(sources: UseSources, consumer: ConsumerSpec, queue: Contract): ResourceUse[] {
  const { name: by, order } = consumer;
  const own = contractUses(sources, by, 'read', queue);
  if (!sources.isStored(queue.name))
    return [...own, ...groupUses(consumer), ...forwarderUses(sources, by, queue), ...jobStateUses(by, queue)];
  const { channel } = channelsUsed(sources, queue)[0]!;
  const mode = { kind: 'group', group: workersGroup(channel), leases: true } as const;
  // A schedule adds its own ticks.
  const ticks = sources.schedules.has(queue.name) ? contractUses(sources, by, 'write', queue) : [];
  return [...own, ...ticks, { by, kind: 'join', subscription: { channels: [channel], mode, order } }];
}

/**
 * A worker notifies failure hooks of expired jobs, and enqueues the runs of stored schedules. Any service may add a hook
 * or a schedule at any time, so every worker gets these rights.
 */
function usesForOthers(sources: UseSources, queue: Contract): ResourceUse[] {
  if (sources.schedules.has(queue.name)) return [];
  const { channel } = expirySpec(queue.name);
  const notices: ResourceUse = { by: `failure hooks of ${queue.name}`, kind: 'reply', channel };
  if (!sources.isStored(queue.name)) return [notices];
  return [notices, ...contractUses(sources, `stored schedules of ${queue.name}`, 'write', queue)];
}

/** A worker keeps the large payloads that its dead letters refer to. */
function cleanupUses(sources: UseSources, { channel, deadLetters }: ConsumerSpec): ResourceUse[] {
  if (!keepsJobPayloads(sources) || sources.schedules.has(channel) || deadLetters === undefined) return [];
  return reads(`large payloads of ${channel}`, [deadLetters]);
}

/** A worker moves delayed jobs through the tiers of their log, and then to the queue. */
function forwarderUses(sources: UseSources, by: string, queue: Contract): ResourceUse[] {
  const logs = delayLogsOf(sources, queue);
  const joins = logs.map(({ channel }): ResourceUse => ({
    by,
    kind: 'join',
    subscription: forwarderSubscription(channel),
  }));
  return [...joins, ...reads(by, logs), ...writes(by, [...logs, ...channelsOf(queue)])];
}

function senderUses(sources: UseSources, contract: Contract): ResourceUse[] {
  const by = `send ${contract.name}`;
  const uses = contractUses(sources, by, 'write', contract);
  if (contract.kind === 'queue' && !sources.isStored(contract.name))
    uses.push(...writes(by, delayLogsOf(sources, contract)), ...jobStateUses(by, contract), backlogUse(by, contract));
  if (isCall(contract)) uses.push(...reads(by, [sources.inbox.spec]));
  // A request without a responder fails early; see `ResponderMonitor`.
  if (isCall(contract) && !isBroadcastCall(contract))
    uses.push({ by, kind: 'count', group: respondersGroup(contract.name) });
  return uses;
}

function readerUses(sources: UseSources, contract: Contract): ResourceUse[] {
  const by = `read ${contract.name}`;
  const uses = contractUses(sources, by, 'read', contract);
  if (contract.kind !== 'queue') return uses;
  // A job handle can change its job. The job store allows that to those who may send, and the log-based one sends it again.
  if (isTracked(contract)) uses.push(...contractUses(sources, by, 'write', contract));
  return sources.isStored(contract.name) ? uses : [...uses, ...jobStateUses(by, contract), backlogUse(by, contract)];
}

/** On the log-based store, `bus.backlog` reads the position of the workers' group. The job store needs only the channel. */
function backlogUse(by: string, queue: Contract): ResourceUse {
  return { by, kind: 'count', group: workersGroup(queue.name) };
}

function managerUses(sources: UseSources, group: string, contract: Contract): ResourceUse[] {
  const { shared, inbox } = sources;
  const by = `manage ${group}`;
  const uses = [...reads(by, [shared.pauses, inbox.spec]), ...writes(by, [shared.pauses])];
  if (!sources.isStored(contract.name)) uses.push({ by, kind: 'count', group });
  // Purging jobs and controlling tenants take a worker's rights, and any queue can have tenants.
  else uses.push({ by, kind: 'purge', group }, ...contractUses(sources, by, 'read', contract));
  if (isCall(contract)) return uses;
  const { letters, markers } = deadLetterChannels(group);
  const redrives = [
    ...writes(by, [markers]),
    ...(contract.kind === 'queue' ? contractUses(sources, by, 'write', contract) : []),
  ];
  return [...uses, ...reads(by, [letters, markers]), ...redrives];
}

/** Every reader of the state also writes: it marks its position in the log, and takes snapshots. */
function jobStateUses(by: string, contract: Contract): ResourceUse[] {
  const specs = isTracked(contract) ? stateChannels(contract.name) : [];
  return [...reads(by, specs), ...writes(by, specs)];
}

function delayLogsOf({ engine, delays }: UseSources, queue: Contract): ChannelSpec[] {
  if (engine.capabilities.nativeDelay) return [];
  return channelsOf(queue).map(({ channel }) => delayLogSpec(delays.logOf(channel)));
}

function reads(by: string, specs: readonly ChannelSpec[]): ResourceUse[] {
  return specs.map((spec) => ({ by, kind: 'read', spec }));
}

function writes(by: string, specs: readonly ChannelSpec[]): ResourceUse[] {
  return specs.map((spec) => ({ by, kind: 'write', spec }));
}
