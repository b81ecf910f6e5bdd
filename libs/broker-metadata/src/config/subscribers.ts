import { baseOf, hasRole } from '@trunkline/kernel';
import type { MetadataImage, TopicsImage } from '../image/image.js';

/** For each version of the topics, the groups by the topics that they may subscribe to. */
const indexes = new WeakMap<TopicsImage, ReadonlyMap<string, readonly string[]>>();

/** The groups of the bus that may subscribe to a topic. A subscriber is recognized by its dead-letter topic. */
export function subscribersOf({ topics }: Pick<MetadataImage, 'topics'>, topic: string): readonly string[] {
  return indexes.getOrInsertComputed(topics, buildIndex).get(topic) ?? [];
}

/**
 * The topics that the group of this dead-letter topic may subscribe to. A group is named `<topic>.<service>`, and both
 * parts may contain dots.
 */
export function subscribedTopicsOf(deadLetters: string): readonly string[] {
  if (!hasRole(deadLetters, 'dead')) return [];
  const parts = baseOf(deadLetters, 'dead').split('.');
  return parts.slice(1).map((_, index) => parts.slice(0, index + 1).join('.'));
}

function buildIndex(topics: TopicsImage): ReadonlyMap<string, readonly string[]> {
  const index = new Map<string, string[]>();
  for (const { name } of topics) {
    for (const topic of subscribedTopicsOf(name)) index.getOrInsert(topic, []).push(baseOf(name, 'dead'));
  }
  return index;
}
