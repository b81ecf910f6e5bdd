import { joinConditions, respondersGroup } from '@trunkline/kernel';
import type { EngineCapabilities, EngineCombination, ListedChannel } from '../../core/engine.js';
import { ENGINE_ROLES, describeRole } from '../../core/engine-roles.js';
import type { JobStore } from '../../core/port/job-store.js';
import { combinedAdmin } from './admin.js';
import type { ChannelRoles } from './channel-roles.js';

const OF_REST = ['nativeDelay', 'dedupes', 'defaultLeaseMs', 'calls', 'rates', 'permits', 'requireWrite'] as const;
const OF_TOPICS = ['groupNotes', 'createsExternalChannels'] as const;
const OF_BOTH = ['durable', 'multiProcess', 'createsChannels', 'retriableStart'] as const;
const OF_EITHER = ['transactions', 'negotiates'] as const;

/** What the engines can do together. The bus checks sizes and transactions against a channel's own engine as well. */
export function combinedCapabilities(combination: EngineCombination, roles: ChannelRoles): EngineCapabilities {
  const { engines } = combination;
  const [topics, rest] = [engines.topics.capabilities, engines.rest.capabilities];
  const longer = (name: 'connectMs' | 'deliveryMs'): number =>
    Math.max(topics.setUpTimeouts?.[name] ?? 0, rest.setUpTimeouts?.[name] ?? 0);
  const problems = (name: 'whyFull' | 'whyUnreachable'): string[] =>
    ENGINE_ROLES.flatMap((role) => {
      const why = engines[role].capabilities[name]?.();
      return why === undefined ? [] : `${describeRole(engines, role)}: ${why}`;
    });
  const ofChannel = (channel: string): EngineCapabilities => (roles.roleOf(channel) === 'rest' ? rest : topics);
  const common = OF_BOTH.filter((name) => topics[name] !== undefined);
  return {
    ...pick(topics, [...OF_TOPICS, ...OF_EITHER]),
    ...pick(rest, [...OF_REST, ...OF_EITHER, ...common]),
    ...channelQueries(combination),
    ...(rest.jobs && { jobs: withoutTopics(rest.jobs, roles) }),
    listChannels: (options) => listChannels([topics, rest], options?.isExact),
    runtime: rest.runtime,
    combination,
    setUpTimeouts: { connectMs: longer('connectMs'), deliveryMs: longer('deliveryMs') },
    maxMessageBytes: Math.max(topics.maxMessageBytes, rest.maxMessageBytes),
    deliveryTimeoutMs: Math.max(topics.deliveryTimeoutMs ?? 0, rest.deliveryTimeoutMs ?? 0) || undefined,
    isCutOff: (channel, partition) => ofChannel(channel).isCutOff?.(channel, partition) === true,
    asBuffer: (bytes, channel) => ofChannel(channel).asBuffer?.(bytes, channel) ?? bytes,
    shutdownStarted: () => {
      topics.shutdownStarted?.();
      rest.shutdownStarted?.();
    },
    whyFull: () => joinConditions(problems('whyFull')),
    whyUnreachable: () => joinConditions(problems('whyUnreachable')),
    admin: combinedAdmin(combination),
  };
}

type ChannelQuery = 'hasChannel' | 'partitionCount' | 'lag' | 'hasPosition' | 'oldestUnfinished' | 'members';

function channelQueries({ engines, locate }: EngineCombination): Pick<EngineCapabilities, ChannelQuery> {
  const [topics, rest] = [engines.topics.capabilities, engines.rest.capabilities];
  const of = async (channel: string, group?: string): Promise<EngineCapabilities> =>
    group === respondersGroup(channel) || (await locate(channel)) === 'rest' ? rest : topics;
  const partitionCount = async (channel: string): Promise<number> => {
    const own = await of(channel);
    return (await own.partitionCount?.(channel)) ?? (await own.admin.offsetRanges(channel)).length;
  };
  // Without `nativeDelay`, the presence of `partitionCount` decides where the bus keeps delayed jobs.
  const countsPartitions = rest.partitionCount ?? rest.nativeDelay;
  return {
    hasChannel: async (channel) => await (await of(channel)).hasChannel(channel),
    ...(countsPartitions && { partitionCount }),
    lag: async (...names) => await (await of(...names)).lag(...names),
    hasPosition: async (...names) => await (await of(...names)).hasPosition(...names),
    oldestUnfinished: async (...names) => await (await of(...names)).oldestUnfinished(...names),
    members: { ...rest.members, count: async (...names) => await (await of(...names)).members.count(...names) },
  };
}

/** A lookup of a topic must not wait for the server of the queues. */
function withoutTopics(jobs: JobStore, roles: ChannelRoles): JobStore {
  return {
    open: async (spec) => {
      roles.declare(spec.channel, 'queue');
      return await jobs.open(spec);
    },
    find: async (channel) => {
      const queue = roles.roleOf(channel) === 'topics' ? undefined : await jobs.find(channel);
      if (queue !== undefined) roles.remember(channel, 'rest');
      return queue;
    },
    disown: jobs.disown.bind(jobs),
    ...(jobs.disownDrained && { disownDrained: jobs.disownDrained.bind(jobs) }),
    skipBacklog: jobs.skipBacklog.bind(jobs),
    moves: jobs.moves,
    ...pick(jobs, ['intercept']),
  };
}

async function listChannels(
  engines: readonly EngineCapabilities[],
  isExact = false,
): Promise<readonly ListedChannel[]> {
  const lists = await Promise.all(engines.map((each) => each.listChannels({ isExact })));
  return [...new Map(lists.flat().map((listed) => [listed.channel, listed])).values()];
}

function pick<T, Name extends keyof T>(from: T, names: readonly Name[]): Partial<Pick<T, Name>> {
  const present = names.filter((name) => from[name] !== undefined);
  return Object.fromEntries(present.map((name) => [name, from[name]])) as Partial<Pick<T, Name>>;
}
