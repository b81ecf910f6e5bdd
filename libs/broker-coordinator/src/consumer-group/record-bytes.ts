import type { ConsumerRecord } from './consumer-records.js';
import { type AnyPartitions, partitionCount } from './partitions.js';

// Estimates of the memory that a record's value takes. A character counts as two bytes, as it does outside Latin-1.

const GROUP_BYTES = 1_500;
const RECORD_BYTES = 300;
const MEMBER_BYTES = 500;
const TOPIC_NAME_BYTES = 64;
const PROTOCOL_BYTES = 300;
const ASSIGNED_TOPIC_BYTES = 250;
const PARTITION_BYTES = 40;

/** The group id counts for each record, because each record of the log and of its snapshots repeats it. */
export function recordBytes(record: ConsumerRecord): number {
  return record.value === null ? 0 : RECORD_BYTES + record.groupId.length + 2 * record.key.length + valueBytes(record);
}

function valueBytes({ kind, value }: ConsumerRecord): number {
  if (value === null) return 0;
  switch (kind) {
    case 'consumer-epoch':
      return GROUP_BYTES;
    case 'consumer-target-epoch':
      return 0;
    case 'consumer-member': {
      const { instanceId, rackId, clientId, regex, topicNames, classic } = value;
      let bytes = MEMBER_BYTES + namesBytes(topicNames);
      for (const text of [instanceId, rackId, clientId, regex]) bytes += 2 * (text?.length ?? 0);
      for (const { name, metadata } of classic?.protocols ?? []) {
        bytes += PROTOCOL_BYTES + 2 * name.length + metadata.byteLength;
      }
      return bytes;
    }
    case 'consumer-target':
      // It includes the current assignment that will follow, which cannot be rejected when it does.
      return 2 * partitionsBytes(value);
    case 'consumer-assignment':
      return partitionsBytes(value.revoking);
    case 'consumer-regex':
      return namesBytes(value.topicNames);
  }
}

function namesBytes(names: readonly string[]): number {
  return names.reduce((sum, name) => sum + TOPIC_NAME_BYTES + 2 * name.length, 0);
}

function partitionsBytes(partitions: AnyPartitions): number {
  return partitions.size * ASSIGNED_TOPIC_BYTES + partitionCount(partitions) * PARTITION_BYTES;
}
