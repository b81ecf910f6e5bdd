import { type InspectedChannel, type InspectedGroup, type NameFilter, isSelected } from '@trunkline/bus/engine';
import type { MemoryStore } from './store.js';

export function inspectStore(store: MemoryStore, filter: NameFilter): InspectedChannel[] {
  const channels = store.listChannels().filter(({ channel }) => isSelected(filter, channel));
  return channels.map(({ channel, isWork = false }) => {
    const partitions = store.partitionsOf(channel);
    const groups: InspectedGroup[] = [];
    for (const [name, group] of store.groups) {
      if (!partitions.some((partition) => group.knows(partition))) continue;
      groups.push({
        group: name,
        members: group.size,
        sharing: 'partitions',
        partitions: partitions.map((partition) => {
          return { partition: partition.index, position: group.committed(partition), lag: group.lagIn(partition) };
        }),
      });
    }
    const bounds = partitions.map(({ startOffset, endOffset }) => ({ start: startOffset, end: endOffset }));
    return { channel, isWork, partitions: bounds, groups };
  });
}
