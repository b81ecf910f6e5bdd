import { type Uuid } from '@trunkline/kernel';

/** Groups partitions by topic id, as the share APIs list them. Topics keep the order of their first partition. */
export function byTopicId<Item, Wire>(
  items: Iterable<Item>,
  topicIdOf: (item: Item) => Uuid,
  toWire: (item: Item) => Wire,
): { readonly topicId: Uuid; readonly partitions: Wire[] }[] {
  return Array.from(Map.groupBy(items, topicIdOf), ([topicId, own]) => ({
    topicId,
    partitions: own.map((item) => toWire(item)),
  }));
}
