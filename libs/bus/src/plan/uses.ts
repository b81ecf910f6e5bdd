import { deadLetterChannels } from '../admin/dead-letter-box.js';
import type { ConsumerSpec } from '../consume/handler-consumer.js';
import { type Channels, channelsOf } from '../core/channels.js';
import type { BusContext } from '../core/context.js';
import { type Contract, RESPONDERS, groupName, isBroadcastCall, isCall, isTracked } from '../core/contract.js';
import type { ChannelSpec, ResourceUse } from '../core/engine.js';
import { stateChannels } from '../log-store/jobs/state-writer.js';
import { delayLogSpec, forwarderSubscription } from '../log-store/delays/delay-log.js';
import type { Delays } from '../log-store/delays/delays.js';
import type { AnyQueue } from '../queues/queue-store.js';
import type { StoreSelector } from '../queues/store-selector.js';
import type { TelemetrySettings } from '../telemetry/telemetry-options.js';
import type { Declarations } from './declarations.js';

/** The parts of a bus that decide which channels and groups it uses. */
export interface UseSources extends Pick<BusContext, 'service' | 'engine' | 'shared'> {
  readonly channels: Channels;
  readonly delays: Pick<Delays, 'logOf'>;
  readonly stores: Pick<StoreSelector, 'isStored'>;
  readonly inbox: { readonly spec: ChannelSpec };
  readonly consumers: readonly ConsumerSpec[];
  readonly declarations: Declarations;
  readonly telemetry: TelemetrySettings;
}

/**
 * Lists what a bus does with channels and groups, except replies to other processes. Every name and spec comes from the
 * function that the running bus uses for it.
 */
export function usesOf(sources: UseSources): ResourceUse[] {
  const { consumers, declarations } = sources;
  return [
    ...consumers.flatMap((spec) => handlerUses(sources, spec)),
    ...declarations.sends.flatMap((contract) => senderUses(sources, contract)),
    ...declarations.reads.flatMap((contract) => readerUses(sources, contract)),
    ...[...declarations.manages].flatMap(([group, contract]) => managerUses(sources, group, contract)),
  ];
}

/** The uses that a bus can do without. */
export function optionalUsesOf({ telemetry, shared }: UseSources): ResourceUse[] {
  const features = ['announcements', 'journal'] as const;
  return features.flatMap((feature) => (telemetry[feature] === undefined ? [] : writes(feature, [shared[feature]])));
}

/** The declared queues whose channels {@link channelsAtStart} includes. */
export function queuesAtStart({ engine, declarations }: UseSources): AnyQueue[] {
  const others = engine.capabilities.createsChannels ? [] : [...declarations.reads, ...declarations.manages.values()];
  return [...declarations.sends, ...others].filter((contract) => contract.kind === 'queue');
}

/**
 * The channels that a bus ensures at start besides those of its handlers. An engine that creates none gets all, so that
 * one error names every missing channel, including those that are otherwise created on first use.
 */
export function channelsAtStart(sources: UseSources): ChannelSpec[] {
  const { engine, declarations } = sources;
  if (engine.capabilities.createsChannels) return declarations.sends.flatMap((each) => channelsUsed(sources, each));
  return usesOf(sources).flatMap((use) => ('spec' in use ? [use.spec] : []));
}

/** A queue of the engine's job store has one channel. */
function channelsUsed({ stores }: UseSources, contract: Contract): readonly ChannelSpec[] {
  return channelsOf(contract).slice(0, stores.isStored(contract.name) ? 1 : undefined);
}

function handlerUses(sources: UseSources, consumer: ConsumerSpec): ResourceUse[] {
  const { name: by, channel, preferred = [], mode, order, transactional = false, permitGroup } = consumer;
  const contract = sources.channels.contractOf(channel);
  const isDeadLetters = (spec: ChannelSpec): boolean => spec.channel === consumer.deadLetterChannel;
  const uses = consumer.channels.map((spec): ResourceUse => ({
    by,
    kind: isDeadLetters(spec) ? 'write' : 'read',
    spec,
  }));
  if (mode.kind === 'group') {
    const subscription = { channels: [channel, ...preferred], preferred, mode, order, transactional };
    uses.push({ by, kind: 'join', subscription }, ...reads(by, [sources.shared.pauses]));
  }
  if (permitGroup !== undefined) uses.push({ by, kind: 'permits', group: permitGroup });
  if (contract?.kind === 'stream' || contract?.kind === 'upload') uses.push(...reads(by, [sources.inbox.spec]));
  if (contract?.kind === 'queue' && !sources.stores.isStored(channel))
    uses.push(...forwarderUses(sources, by, contract), ...jobStateUses(by, contract));
  return uses;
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
  const uses = writes(by, channelsUsed(sources, contract));
  if (contract.kind === 'queue' && !sources.stores.isStored(contract.name))
    uses.push(...writes(by, delayLogsOf(sources, contract)), ...jobStateUses(by, contract));
  if (isCall(contract)) uses.push(...reads(by, [sources.inbox.spec]));
  // A request without a responder fails early; see `ResponderMonitor`.
  if (isCall(contract) && !isBroadcastCall(contract))
    uses.push({ by, kind: 'count', group: groupName(contract, RESPONDERS) });
  return uses;
}

function readerUses(sources: UseSources, contract: Contract): ResourceUse[] {
  const by = `read ${contract.name}`;
  const state = sources.stores.isStored(contract.name) ? [] : jobStateUses(by, contract);
  return [...reads(by, channelsUsed(sources, contract)), ...state];
}

function managerUses(sources: UseSources, group: string, contract: Contract): ResourceUse[] {
  const { shared, inbox } = sources;
  const by = `manage ${group}`;
  const uses = [...reads(by, [shared.pauses, inbox.spec]), ...writes(by, [shared.pauses])];
  uses.push({ by, kind: 'count', group });
  if (isCall(contract)) return uses;
  const { letters, markers } = deadLetterChannels(group);
  return [...uses, ...reads(by, [letters, markers]), ...writes(by, [markers, ...channelsUsed(sources, contract)])];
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
