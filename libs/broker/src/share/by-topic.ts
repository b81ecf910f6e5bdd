import type { Uuid } from '@trunkline/kernel';

/** Groups partitions by topic id, as the share APIs list them. Topics keep the order of their first partition. */
export function byTopicId<Item, Wire>(
  items: Iterable<Item>,
  topicIdOf: (item: Item) => Uuid,
  toWire: (item: Item) => Wire,
): { readonly topicId: Uuid; readonly partitions: Wire[] }[] {
  const topics = new Map<Uuid, Wire[]>();
  for (const item of items) {
    const partitions = topics.get(topicIdOf(item));
    if (partitions === undefined) topics.set(topicIdOf(item), [toWire(item)]);
    else partitions.push(toWire(item));
  }
  return Array.from(topics, ([topicId, partitions]) => ({ topicId, partitions }));
}
