import { invariant } from '@trunkline/kernel';
import type { GroupEnvironment } from '@trunkline/broker-coordinator';
import {
  CONFIG_RESOURCE_TYPES,
  GROUP_CONFIG_DEFINITIONS,
  type MetadataImage,
  inheritedText,
} from '@trunkline/broker-metadata';
import type { BrokerConfig } from '../config/broker-config.js';
import { type GroupMemory, NEW_GROUP_SHARE } from './group-memory.js';
import { extraOffsetRetentionMs } from './position-retention.js';

/** Gives the group shards access to the current metadata and to the memory limit. */
export function createGroupEnvironment(
  metadata: { readonly image: MetadataImage },
  { statics }: BrokerConfig,
  memory: GroupMemory,
  onRejected: (groupId: string) => void,
): GroupEnvironment {
  return {
    topics() {
      const { topics, endOffset } = metadata.image;
      return { version: endOffset, byName: (name) => topics.byName(name), byId: (id) => topics.byId(id) };
    },
    groupConfig(groupId, name) {
      const { configs } = metadata.image;
      const definition = GROUP_CONFIG_DEFINITIONS.get(name);
      invariant(definition !== undefined, `${name} is in the table of group configs`);
      const own = configs.of(CONFIG_RESOURCE_TYPES.group, groupId).get(name);
      return own ?? inheritedText(configs, statics, definition) ?? '';
    },
    extraOffsetRetentionMs: (groupId, topic) => extraOffsetRetentionMs(metadata.image, statics, groupId, topic),
    admits(groupId, growthBytes, isNewGroup) {
      const { bytesMax, memberBytes, storedBytes } = memory;
      const fits = isNewGroup
        ? Math.max(memberBytes + growthBytes, storedBytes) <= bytesMax * NEW_GROUP_SHARE
        : memberBytes + growthBytes <= bytesMax;
      if (!fits) onRejected(groupId);
      return fits;
    },
  };
}
