import { baseOf, hasRole, workersGroup } from '@trunkline/kernel';
import type { BusEngine } from './engine.js';
import { engineOf } from './engine-roles.js';

/** The bus names a group `<topic>.<suffix>`. Returns the longest of `topics` that fits. */
export function topicOfGroup(group: string, topics: { has(name: string): boolean }): string | undefined {
  for (let end = group.lastIndexOf('.'); end > 0; end = group.lastIndexOf('.', end - 1)) {
    if (topics.has(group.slice(0, end))) return group.slice(0, end);
  }
  return undefined;
}

/** Whether the channel has had a subscriber, which shows in that subscriber's dead-letter channel. */
export async function hasHadSubscriber(engine: BusEngine, channel: string): Promise<boolean> {
  const names = new Set((await engineOf(engine, channel).capabilities.listChannels()).map((each) => each.channel));
  const groups = [...names].filter((name) => hasRole(name, 'dead')).map((name) => baseOf(name, 'dead'));
  return groups.some((group) => !group.endsWith(workersGroup('')) && topicOfGroup(group, names) === channel);
}
