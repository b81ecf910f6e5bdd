import { JournalWriter, type LeaseChanges, type SharePartitionKey, replayEntries } from '@trunkline/coordinator';
import { ApiError, type Epoch } from '@trunkline/kernel';
import type { Partition } from '../../replica/partition.js';
import { initialOffset } from '../../share/share-log.js';
import type { ShareStateClient } from '../../share/share-state-client.js';

/** The stored state of a partition, and the writer that continues its journal. */
export interface LoadedJournal {
  readonly stored: LeaseChanges & { readonly startOffset: number };
  readonly journal: JournalWriter;
  /** Of the share coordinator, where 1 is its limit. */
  readonly memoryUsage: number | undefined;
}

/** Opens a partition's journal, which fences its earlier leaders, and reads it. Rejects with an ApiError. */
export async function loadJournal(
  client: Pick<ShareStateClient, 'send'>,
  key: SharePartitionKey,
  partition: Partition,
  startAtEarliest: boolean,
): Promise<LoadedJournal> {
  const { leaderEpoch } = partition;
  const opened = await client.send(key, { kind: 'open-journal', leaderEpoch });
  const { writer, firstSequence, writtenEpoch = -1 } = opened.page!;
  const position = { stateEpoch: opened.stateEpoch, leaderEpoch, writer };
  let { entries } = opened.page!;
  while (firstSequence + entries.length <= writer) {
    const sequence = firstSequence + entries.length;
    const { page } = await client.send(key, { kind: 'read-journal', ...position, sequence });
    if (page?.firstSequence !== sequence)
      throw new ApiError('CORRUPT_MESSAGE', `the lease journal lacks entry ${sequence}`);
    entries = entries.concat(page.entries);
  }
  const settings = { offsetReset: startAtEarliest ? 'earliest' : 'latest', readCommitted: true } as const;
  const chosenOffset = opened.startOffset >= 0 ? opened.startOffset : await initialOffset(partition, settings, 0);
  // State beyond the end of its epoch is left by an unclean election. It must not apply to the records written there since.
  const { endOffset } = partition.log.endOffsetForEpoch(writtenEpoch as Epoch) ?? partition.log;
  const startOffset = Math.min(chosenOffset, endOffset);
  const journal = new JournalWriter(position, entries);
  journal.requireCheckpoint();
  return {
    stored: { startOffset, ...replayEntries(entries, startOffset, endOffset) },
    journal,
    memoryUsage: opened.memoryUsage,
  };
}
