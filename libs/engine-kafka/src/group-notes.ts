import type { Admin } from '@trunkline/kafka-client';

// A group's note is the metadata of its committed offset in the first partition of a topic.

/** The default of `offset.metadata.max.bytes`. */
export const MAX_NOTE_BYTES = 4_096;
const OPTIONS = { timeoutMs: 10_000 };

export async function readNote(admin: Admin, topic: string, groupId: string): Promise<string | undefined> {
  const first = { topic, partition: 0 };
  const committed = (await admin.groups.listOffsets([{ groupId, partitions: [first] }], OPTIONS)).value(groupId);
  const found = committed.value(first);
  return found === undefined ? undefined : (found.metadata ?? '');
}

export async function writeNote(admin: Admin, topic: string, groupId: string, metadata: string): Promise<void> {
  const first = { topic, partition: 0 };
  // At the end of the partition, monitoring sees no lag for the group.
  const { offset = 0 } = (await admin.offsets.list([{ ...first, at: 'latest' }], OPTIONS)).value(first);
  (await admin.groups.alterOffsets(groupId, [{ ...first, offset, metadata }], OPTIONS)).check();
}
