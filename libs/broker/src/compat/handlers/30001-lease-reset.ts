import { JOURNAL_ENTRY_BYTES_MAX, countOffsets, encodeEntry, replayEntries } from '@trunkline/coordinator';
import { ApiError } from '@trunkline/kernel';
import type { MetadataManager } from '@trunkline/metadata';
import { LEASE_LIMITS, LeaseReset, type LeaseResetRequest, unpackRanges } from '@trunkline/protocol';
import { handler } from '../../server/handler.js';
import { SMALL_ELEMENT_HEAP_BYTES } from '../../server/request-limits.js';
import type { Scheduler } from '../../server/scheduler.js';
import { requireShareGroups } from '../../share/share-group-settings.js';
import type { Shares } from '../../share/shares.js';
import { errorFields } from '../../core/error-fields.js';

interface Dependencies {
  readonly scheduler: Scheduler;
  readonly metadata: MetadataManager;
  readonly shares: Shares;
}

/** The finished ranges of one request. Expanding them takes far more time and memory than their size suggests. */
const FINISHED_BYTES_MAX = 16 * 1024 * 1024;

interface InitialState {
  readonly startOffset: number;
  readonly finishedCount: number;
  readonly entry: Uint8Array;
}

/**
 * LeaseReset (30001), Trunkline's extension: like AlterShareGroupOffsets, but a partition may also start with finished
 * ranges and pending retries. Nothing changes unless the entire request is valid.
 */
export const leaseReset = handler<typeof LeaseReset, Dependencies>({
  api: LeaseReset,
  elementHeapBytes: 2 * SMALL_ELEMENT_HEAP_BYTES,
  async handle({ groupId, topic: topicName, partitions }, { metadata: { image }, shares, scheduler }) {
    requireShareGroups(image);
    if (groupId === '') throw new ApiError('INVALID_GROUP_ID', 'the group id is empty');
    const topic = image.topics.byName(topicName);
    if (topic === undefined || partitions.some(({ partition }) => topic.partitions[partition] === undefined)) {
      throw new ApiError('UNKNOWN_TOPIC_OR_PARTITION', 'the topic or one of the partitions does not exist');
    }
    requireBounded(partitions);
    const states = new Map<number, InitialState>();
    for (const requested of partitions)
      states.set(requested.partition, await scheduler.run(() => initialStateOf(requested)));
    const outcomes = await shares.groupState.replace(
      groupId,
      [{ topicId: topic.id, topicName, partitions: [...states.keys()] }],
      ({ partition }, stateEpoch) => ({ kind: 'initialize-journal', stateEpoch, ...states.get(partition)! }),
    );
    return errorFields(outcomes.find(({ error }) => error !== undefined)?.error);
  },
  failed: (_request, error) => errorFields(error),
});

function requireBounded(partitions: LeaseResetRequest['partitions']): void {
  if (new Set(partitions.map(({ partition }) => partition)).size < partitions.length) {
    throw new ApiError('INVALID_REQUEST', 'a partition is listed more than once');
  }
  if (partitions.reduce((sum, { finished }) => sum + finished.length, 0) > FINISHED_BYTES_MAX) {
    const advice = 'reset fewer partitions in one request';
    throw new ApiError('INVALID_REQUEST', `the finished ranges exceed ${FINISHED_BYTES_MAX} bytes; ${advice}`);
  }
}

function initialStateOf({ partition, pending, ...requested }: LeaseResetRequest['partitions'][number]): InitialState {
  const invalid = (problem: string): ApiError =>
    new ApiError('INVALID_REQUEST', `partition ${partition} has ${problem}`);
  const tooLarge = `more than ${JOURNAL_ENTRY_BYTES_MAX} bytes of finished ranges and pending records`;
  const startOffset = Number(requested.startOffset);
  if (!isCount(startOffset)) throw invalid(`the invalid start offset ${startOffset}`);
  if (requested.finished.length > JOURNAL_ENTRY_BYTES_MAX) throw invalid(tooLarge);
  const details = pending.map((record) => ({ ...record, offset: Number(record.offset), dueMs: Number(record.dueMs) }));
  for (const { offset, dueMs, lostCount, state } of details) {
    if (![offset, dueMs, lostCount].every(isCount) || (state?.length ?? 0) > LEASE_LIMITS.stateBytesMax) {
      throw invalid(`a negative number or more than ${LEASE_LIMITS.stateBytesMax} bytes of state at offset ${offset}`);
    }
  }
  const entry = encodeEntry({ finished: unpackRanges(requested.finished), details, leases: [] });
  if (entry.length > JOURNAL_ENTRY_BYTES_MAX) throw invalid(tooLarge);
  return { startOffset, finishedCount: countOffsets(replayEntries([entry], startOffset, Infinity).finished), entry };
}

function isCount(value: number): boolean {
  return Number.isSafeInteger(value) && value >= 0;
}
