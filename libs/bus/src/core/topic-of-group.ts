import { baseOf, hasRole, queueOfWorkers } from '@trunkline/kernel';
import type { BusEngine } from './engine.js';
import { engineOf } from './engine-roles.js';

/** The bus names a group `<topic>.<suffix>`. Returns the longest of `topics` that fits. */
export function topicOfGroup(group: string, topics: { has(name: string): boolean }): string | undefined {
  for (let end = group.lastIndexOf('.'); end > 0; end = group.lastIndexOf('.', end - 1)) {
    if (topics.has(group.slice(0, end))) return group.slice(0, end);
  }
  return undefined;
}

/**
 * Returns a group that has subscribed to `topic`, given the names of all channels. A subscriber is recognized by its
 * dead-letter channel. Unlike committed offsets, that exists for a broadcast subscriber too, and does not expire while
 * a subscriber is stopped.
 */
export function findSubscriber(topic: string, names: ReadonlySet<string>): string | undefined {
  const groups = [...names].filter((name) => hasRole(name, 'dead')).map((name) => baseOf(name, 'dead'));
  return groups.find((group) => queueOfWorkers(group) === undefined && topicOfGroup(group, names) === topic);
}

/** Whether {@link findSubscriber} finds one among the engine's channels. */
export async function hasHadSubscriber(engine: BusEngine, channel: string): Promise<boolean> {
  const listed = await engineOf(engine, channel).capabilities.listChannels();
  return findSubscriber(channel, new Set(listed.map((each) => each.channel))) !== undefined;
}
