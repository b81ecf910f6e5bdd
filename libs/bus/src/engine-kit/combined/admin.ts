import { hasRole, respondersGroup } from '@trunkline/kernel';
import type { EngineAdmin, EngineCombination, ResourceUse } from '../../core/engine.js';
import { deadLetterSpec } from '../../core/dead-letter-channels.js';
import { CombinedInspector } from './inspector.js';

/** The operations of tools, each on the engine that holds its subject. */
export function combinedAdmin(combination: EngineCombination): EngineAdmin {
  const { engines, locate } = combination;
  const [topics, rest] = [engines.topics.capabilities.admin, engines.rest.capabilities.admin];
  const of = async (channel: string): Promise<EngineAdmin> => ((await locate(channel)) === 'rest' ? rest : topics);
  const isOnTopics = (use: ResourceUse): boolean => usesTopics(combination, use);
  return {
    ...(topics.plan && { plan: (uses, options) => topics.plan!(uses.filter(isOnTopics), options) }),
    ...(topics.deniedSubscribers && { deniedSubscribers: topics.deniedSubscribers }),
    ...(rest.migrateToPartitions && { migrateToPartitions: rest.migrateToPartitions }),
    inspector: (options) =>
      new CombinedInspector({ topics: topics.inspector(options), rest: rest.inspector(options) }, combination),
    offsetRanges: async (channel, times) => await (await of(channel)).offsetRanges(channel, times),
    deletedUntilMs: async (channel, ...rest) => await (await of(channel)).deletedUntilMs?.(channel, ...rest),
    peek: async (channel, ...range) => (await (await of(channel)).peek?.(channel, ...range)) ?? [],
    deleteBefore: async (channel, ...position) => await (await of(channel)).deleteBefore(channel, ...position),
    moveGroup: async (move) =>
      await (await of(move.targets[0]?.channel ?? deadLetterSpec(move.group).channel)).moveGroup(move),
  };
}

function usesTopics({ roleOf }: EngineCombination, use: ResourceUse): boolean {
  const isOnTopics = (channel: string): boolean => roleOf(channel) !== 'rest';
  const isTopicGroup = (group: string): boolean =>
    !group.endsWith(respondersGroup('')) && isOnTopics(deadLetterSpec(group).channel);
  switch (use.kind) {
    case 'read':
    case 'write':
      // The members of every group report to a draining peer there.
      if (hasRole(use.spec.channel, 'inbox')) return use.by.startsWith('manage ');
      return use.spec.isRequests !== true && isOnTopics(use.spec.channel);
    case 'reply':
      return hasRole(use.channel, 'inbox');
    case 'delete':
      return isOnTopics(use.channel);
    case 'join':
      return use.subscription.channels.every(isOnTopics) && isTopicGroup(use.subscription.mode.group);
    case 'count':
    case 'purge':
      return isTopicGroup(use.group);
    case 'companions':
    case 'permits':
      return false;
  }
}
