import { type JobMachineOptions, JobReplay } from '@trunkline/job-store';
import { ApiError, type Epoch, type Offset } from '@trunkline/kernel';
import type { Log } from '@trunkline/broker-log';
import { batchesIn, type RecordBatch } from '@trunkline/kafka-records';
import type { Partition } from '../replica/partition.js';
import { journalRecordOf } from './queue-records.js';

const READ_BYTES = 1024 * 1024;

/** How much of a log a new leader has to read. */
export interface JournalExtent {
  /** The start of the latest complete snapshot, or of the journal. Undefined if there is no journal. */
  readonly replayFrom: number | undefined;
  /** The bytes of journal records after that snapshot. */
  readonly journalBytes: number;
  /** The bytes of the other records after it. */
  readonly otherBytes: number;
}

/** Resolves in a later time slice, and rejects if the work should stop. */
export type NextSlice = () => Promise<void>;

/**
 * The offset before which a partition has no jobs and no journal, because its topic was plain. If an unclean election
 * or a power failure has cut the log below the recorded end, the records that later epochs wrote there are jobs.
 */
export function firstQueueOffset({ log, config, index }: Partition): number {
  const start = config.moved?.starts[index];
  if (start === undefined) return log.startOffset;
  const epochEnd = log.endOffsetForEpoch(start.leaderEpoch as Epoch)?.endOffset ?? log.endOffset;
  return Math.max(log.startOffset, Math.min(start.offset, epochEnd));
}

/** Replays a queue's journal. Rejects with the errors of the log, with `InvalidJournal`, or with CORRUPT_MESSAGE. */
export async function loadJournal(
  log: Log,
  options: JobMachineOptions,
  nextSlice: NextSlice,
  firstOffset: number = log.startOffset,
  onProgress?: (sizeBytes: number) => void,
): Promise<JournalExtent & { readonly replay: JobReplay }> {
  const replay = new JobReplay(options);
  const { endOffset } = log;
  const replayFrom = await findReplayStart(log, firstOffset, endOffset, nextSlice);
  let [journalBytes, otherBytes] = [0, 0];
  if (replayFrom === undefined) return { replay, replayFrom, journalBytes, otherBytes };
  if (!(replayFrom >= log.startOffset && replayFrom < endOffset)) {
    const range = `offsets ${log.startOffset} to ${endOffset}`;
    throw new ApiError('CORRUPT_MESSAGE', `the journal starts at offset ${replayFrom}, but the log holds ${range}`);
  }
  await scan(log, replayFrom, endOffset, nextSlice, (batch) => {
    const entry = journalRecordOf(batch)?.entry;
    if (entry === undefined) otherBytes += batch.sizeBytes;
    else if (entry.length === 0) [journalBytes, otherBytes] = [0, 0];
    else {
      journalBytes += batch.sizeBytes;
      replay.apply(entry);
      onProgress?.(replay.sizeBytes);
    }
  });
  return { replay, replayFrom, journalBytes, otherBytes };
}

/** Searches backwards for the last journal record, in windows that double. */
async function findReplayStart(
  log: Log,
  firstOffset: number,
  endOffset: number,
  nextSlice: NextSlice,
): Promise<number | undefined> {
  let found: number | undefined;
  for (let until = endOffset, count = 1; found === undefined && until > firstOffset; count *= 2) {
    let from = Math.max(firstOffset, until - count);
    await scan(log, from, until, nextSlice, (batch) => {
      from = Math.min(from, batch.baseOffset);
      found = journalRecordOf(batch)?.replayFrom ?? found;
    });
    until = from;
  }
  return found;
}

async function scan(
  log: Log,
  from: number,
  until: number,
  nextSlice: NextSlice,
  visit: (batch: RecordBatch) => void,
): Promise<void> {
  for (let at = from; at < until;) {
    const { chunks, nextOffset } = await log.read(at as Offset, until as Offset, READ_BYTES, true);
    await nextSlice();
    if (nextOffset <= at) throw new ApiError('CORRUPT_MESSAGE', `the log has no record at offset ${at}`);
    for (const chunk of chunks) for (const batch of batchesIn(chunk)) visit(batch);
    at = nextOffset;
  }
}
