import { ApiError, type Uuid, queueOfWorkers } from '@trunkline/kernel';
import type { Now, Reply, StateMachine, Step } from '../state-machine.js';
import { type JournalAppend, LeaseJournal, type RecordStates } from './lease-journal.js';
import {
  type SharePartitionKey,
  type ShareStateRecord,
  type StoredShareState,
  coordinatorKeyOf,
} from './share-state-records.js';
import {
  type ShareProgress,
  INT32_MAX,
  acknowledgedBatches,
  areValidBatches,
  countFinished,
  finishedRanges,
  mergeBatches,
  progressBefore,
} from './state-batches.js';

/** One operation on the state of a share partition. Each is one of Kafka's state RPCs. */
export type ShareStateOperation =
  | { readonly kind: 'initialize'; readonly stateEpoch: number; readonly startOffset: number }
  | { readonly kind: 'read'; readonly leaderEpoch: number }
  | ({ readonly kind: 'write'; readonly stateEpoch: number; readonly leaderEpoch: number } & ShareProgress)
  | { readonly kind: 'delete' }
  /** Only a caller on the coordinator's node can set `listsRecords`. */
  | { readonly kind: 'summarize'; readonly listsRecords?: boolean };

/** The state as `read` and `summarize` return it. The other operations return {@link NO_SHARE_STATE}. */
export interface ShareStateView extends ShareProgress {
  readonly stateEpoch: number;
  readonly leaderEpoch: number;
  /** Set by `summarize`: the leader epoch of the progress, and when the state was created or reset. */
  readonly age?: { readonly leaderEpoch: number; readonly resetMs: number } | undefined;
  /** Set by `summarize` with `listsRecords`. */
  readonly records?: (RecordStates & { readonly hasJournal: boolean }) | undefined;
}

export const NO_SHARE_STATE: ShareStateView = Object.freeze({
  stateEpoch: 0,
  leaderEpoch: 0,
  startOffset: -1,
  deliveryCompleteCount: -1,
  stateBatches: [],
});

export interface ShareStateInput {
  readonly key: SharePartitionKey;
  readonly operation: ShareStateOperation;
  /** For a read: the log lost its records from `endOffset` on after `leaderEpoch`, while the state was in `stateEpoch`. */
  readonly loss?: { readonly stateEpoch: number; readonly leaderEpoch: number; readonly endOffset: number } | undefined;
  readonly reply: Reply<ShareStateView | ApiError>;
}

/** What a shard needs to know about its broker. */
export interface ShareStateEnvironment {
  /** The number of partitions of a topic, or undefined if it does not exist. */
  partitionCount(topicId: Uuid): number | undefined;
  /** The share of the memory limit that the state of all shards takes, where 1 is the limit. */
  memoryUsage(): number;
}

type OperationOf<Kind> = Extract<ShareStateOperation, { readonly kind: Kind }>;
interface Outcome {
  readonly record?: ShareStateRecord | undefined;
  readonly result?: ShareStateView;
}

/** How often the state of topics that were deleted while the shard was not loaded is removed. */
const SWEEP_INTERVAL_MS = 300_000;
/** New share partitions are rejected at this share of the memory limit, which leaves the rest for existing ones. */
const NEW_STATE_USAGE_MAX = 0.75;
/** Keeps a snapshot below the size limit of a batch. */
const STATE_BATCHES_MAX = 40_000;
/** Estimates of heap. */
const STATE_BYTES = 500;
const BATCH_BYTES = 80;

/** The share coordinator's state machine for one partition of `__share_group_state`. */
export class ShareStateShard implements StateMachine<ShareStateInput, ShareStateRecord> {
  readonly #states = new Map<string, { readonly key: SharePartitionKey; readonly value: StoredShareState }>();
  readonly #journals = new Map<string, LeaseJournal>();
  #journalEntries = 0;
  #sizeBytes = 0;
  #sweepMs = Infinity;

  constructor(private readonly environment: ShareStateEnvironment) {}

  get entries(): number {
    return this.#states.size + this.#journalEntries;
  }

  /** The estimated heap of the state. */
  get sizeBytes(): number {
    return this.#sizeBytes;
  }

  keyOf({ key }: ShareStateInput): string {
    return coordinatorKeyOf(key);
  }

  /** Every input is decided on committed state. A leader has one write in flight per key, so nothing waits for that. */
  modeOf(): 'exclusive' {
    return 'exclusive';
  }

  replay(record: ShareStateRecord): void {
    const id = coordinatorKeyOf(record.key);
    const before = this.#states.get(id)?.value;
    if (record.kind === 'journal' && !this.#replayJournal(id, before, record.value)) return;
    const value = record.kind === 'snapshot' ? record.value : updated(before, record);
    // An update after a journal is a share consumer's, which has taken over the progress.
    if (value?.stateEpoch !== before?.stateEpoch || record.kind === 'update') this.#dropJournal(id);
    this.#sizeBytes += sizeOf(id, value) - sizeOf(id, before);
    if (value === null) this.#states.delete(id);
    else this.#states.set(id, { key: record.key, value });
  }

  decide({ key, operation, loss, reply }: ShareStateInput, now: Now): Step<ShareStateRecord> {
    try {
      const { record, result = NO_SHARE_STATE } =
        this.#decideAfterLoss(key, operation, loss) ?? this.#decide(key, operation, now);
      return { records: record === undefined ? [] : [record], replies: [() => reply(result)] };
    } catch (reason) {
      if (!(reason instanceof ApiError)) throw reason;
      return { records: [], replies: [() => reply(reason)] };
    }
  }

  loaded(now: Now): void {
    this.#sweepMs = now.monotonicMs + SWEEP_INTERVAL_MS;
  }

  waited(): void {}

  nextDueMs(): number | undefined {
    return this.#states.size === 0 ? undefined : this.#sweepMs;
  }

  due(now: Now): readonly ShareStateInput[] {
    if (now.monotonicMs < this.#sweepMs) return [];
    this.#sweepMs = now.monotonicMs + SWEEP_INTERVAL_MS;
    return this.keysOfDeletedTopics().map((key) => ({ key, operation: { kind: 'delete' }, reply: () => {} }));
  }

  *snapshot(): Generator<ShareStateRecord> {
    for (const [id, { key, value }] of this.#states) {
      yield { kind: 'snapshot', key, value };
      for (const append of this.#journals.get(id)?.appends ?? []) yield { kind: 'journal', key, value: append };
    }
  }

  keysOfDeletedTopics(): readonly SharePartitionKey[] {
    const keys = Array.from(this.#states.values(), ({ key }) => key);
    return keys.filter(({ topicId }) => this.environment.partitionCount(topicId) === undefined);
  }

  #replayJournal(id: string, stored: StoredShareState | undefined, append: JournalAppend): boolean {
    if (stored?.stateEpoch !== append.stateEpoch) return false;
    let journal = this.#journals.get(id);
    if (journal === undefined) this.#journals.set(id, (journal = new LeaseJournal()));
    this.#count(journal, -1);
    const isNew = journal.replay(append);
    this.#count(journal, 1);
    return isNew;
  }

  #dropJournal(id: string): void {
    const journal = this.#journals.get(id);
    this.#journals.delete(id);
    if (journal !== undefined) this.#count(journal, -1);
  }

  #count({ appends, sizeBytes }: LeaseJournal, sign: 1 | -1): void {
    this.#journalEntries += sign * appends.length;
    this.#sizeBytes += sign * sizeBytes;
  }

  #ageOf(key: SharePartitionKey, stored: StoredShareState): NonNullable<ShareStateView['age']> {
    const leaderEpoch = this.#journals.get(coordinatorKeyOf(key))?.progressEpoch ?? stored.leaderEpoch;
    return { leaderEpoch, resetMs: stored.createdMs };
  }

  /** Undefined if the loss does not apply, for example because the state was reset or corrected during its lookup. */
  #decideAfterLoss(
    key: SharePartitionKey,
    operation: ShareStateOperation,
    loss: ShareStateInput['loss'],
  ): Outcome | undefined {
    if (loss === undefined) return undefined;
    const stored = this.#states.get(coordinatorKeyOf(key))?.value;
    if (stored?.stateEpoch !== loss.stateEpoch || this.#ageOf(key, stored).leaderEpoch > loss.leaderEpoch)
      return undefined;
    const kept = { ...stored, ...progressBefore(stored, loss.endOffset) };
    const journal = this.#journals.get(coordinatorKeyOf(key));
    if (operation.kind === 'summarize') {
      const records = recordsOf(kept, journal, loss.endOffset);
      return {
        result: { ...kept, deliveryCompleteCount: countFinished(acknowledgedBatches(records.finished)), records },
      };
    }
    if (operation.kind !== 'read') return undefined;
    const { leaderEpoch } = operation;
    if (leaderEpoch <= loss.leaderEpoch || leaderEpoch < stored.leaderEpoch) return undefined;
    if (journal !== undefined) throw journalOnly(key);
    // An update cannot move the state back, so a snapshot replaces it.
    const value = { ...kept, leaderEpoch, snapshotEpoch: stored.snapshotEpoch + 1 };
    return { record: { kind: 'snapshot', key, value }, result: value };
  }

  #decide(key: SharePartitionKey, operation: ShareStateOperation, now: Now): Outcome {
    if (key.groupId === '' || key.partition < 0) {
      throw new ApiError('INVALID_REQUEST', 'a share partition needs a group id and a non-negative partition');
    }
    const stored = this.#states.get(coordinatorKeyOf(key))?.value;
    if (operation.kind === 'delete') return stored ? { record: { kind: 'snapshot', key, value: null } } : {};
    if (key.partition >= (this.environment.partitionCount(key.topicId) ?? 0)) {
      throw new ApiError('UNKNOWN_TOPIC_OR_PARTITION', `topic ${key.topicId} has no partition ${key.partition}`);
    }
    if (operation.kind === 'initialize') return this.#initialize(key, stored, operation, now);
    const journal = this.#journals.get(coordinatorKeyOf(key));
    if (operation.kind === 'summarize') {
      if (stored === undefined) return {};
      const records = operation.listsRecords === true ? recordsOf(stored, journal, Infinity) : undefined;
      return { result: { ...stored, age: this.#ageOf(key, stored), records } };
    }
    if (stored === undefined) {
      throw new ApiError('INVALID_REQUEST', 'the share group has no state for this partition; join the group first');
    }
    if (operation.leaderEpoch !== -1 && operation.leaderEpoch < stored.leaderEpoch) {
      throw new ApiError('FENCED_LEADER_EPOCH', `the partition has a leader in epoch ${stored.leaderEpoch}`);
    }
    if (journal !== undefined) {
      if (operation.kind === 'write') throw journalOnly(key);
      return takeOver(key, { ...stored, leaderEpoch: Math.max(operation.leaderEpoch, stored.leaderEpoch) }, journal);
    }
    if (operation.kind === 'write') return this.#write(key, stored, operation);
    if (operation.leaderEpoch <= stored.leaderEpoch) return { result: stored };
    const value = { ...stored, leaderEpoch: operation.leaderEpoch };
    return { record: { kind: 'update', key, value: { ...value, stateBatches: [] } }, result: value };
  }

  #initialize(
    key: SharePartitionKey,
    stored: StoredShareState | undefined,
    { stateEpoch, startOffset }: OperationOf<'initialize'>,
    now: Now,
  ): Outcome {
    if (stored !== undefined && stateEpoch < stored.stateEpoch) throw fencedState(stored);
    // A repeated request must not undo the progress that was made since the first.
    if (stored?.stateEpoch === stateEpoch) return {};
    if (startOffset < -1 || !Number.isSafeInteger(startOffset)) {
      throw new ApiError('INVALID_REQUEST', `${startOffset} is not a valid start offset`);
    }
    if (stored === undefined && this.environment.memoryUsage() >= NEW_STATE_USAGE_MAX) throw outOfMemory();
    const value: StoredShareState = {
      snapshotEpoch: (stored?.snapshotEpoch ?? -1) + 1,
      stateEpoch,
      leaderEpoch: stored?.leaderEpoch ?? 0,
      startOffset,
      deliveryCompleteCount: startOffset === -1 ? -1 : 0,
      stateBatches: [],
      createdMs: now.wallMs,
      writtenMs: now.wallMs,
    };
    return { record: { kind: 'snapshot', key, value } };
  }

  #write(key: SharePartitionKey, stored: StoredShareState, write: OperationOf<'write'>): Outcome {
    if (write.stateEpoch !== -1 && write.stateEpoch !== stored.stateEpoch) throw fencedState(stored);
    const { startOffset, deliveryCompleteCount, stateBatches } = write;
    if (!areValidBatches(stateBatches) || !Number.isSafeInteger(startOffset)) {
      throw new ApiError('INVALID_REQUEST', 'state batches must be valid, in offset order and without overlaps');
    }
    const leaderEpoch = Math.max(write.leaderEpoch, stored.leaderEpoch);
    if (stateBatches.length === 0 && startOffset <= stored.startOffset && leaderEpoch === stored.leaderEpoch) return {};
    const { snapshotEpoch } = stored;
    const value = { snapshotEpoch, leaderEpoch, startOffset, deliveryCompleteCount, stateBatches };
    const mayOverflow = stored.stateBatches.length + 2 * stateBatches.length > STATE_BATCHES_MAX;
    if (stateBatches.length > 0 && (mayOverflow || this.environment.memoryUsage() >= 1)) {
      // A write that does not grow the state is always accepted, so that consumers can work the state down.
      const count = mergeBatches(stored.stateBatches, stateBatches, Math.max(startOffset, stored.startOffset)).length;
      const allowed = this.environment.memoryUsage() >= 1 ? stored.stateBatches.length : STATE_BATCHES_MAX;
      if (count > allowed) throw outOfMemory();
    }
    return { record: { kind: 'update', key, value } };
  }
}

function recordsOf(
  { startOffset, stateBatches }: ShareProgress,
  journal: LeaseJournal | undefined,
  endOffset: number,
): NonNullable<ShareStateView['records']> {
  if (journal !== undefined) return { ...journal.read(startOffset, endOffset), hasJournal: true };
  return { finished: finishedRanges(stateBatches), details: [], hasJournal: false };
}

/** Replaces a lease journal by state batches, for the first share consumer that reads its partition. */
function takeOver(key: SharePartitionKey, stored: StoredShareState, journal: LeaseJournal): Outcome {
  const stateBatches = acknowledgedBatches(journal.read(stored.startOffset, Infinity).finished);
  // State batches have no place for the attempts of a queue's jobs, so its workers convert the journal themselves.
  if (queueOfWorkers(key.groupId) !== undefined || stateBatches.length > STATE_BATCHES_MAX) throw journalOnly(key);
  const value = { ...stored, stateBatches, deliveryCompleteCount: countFinished(stateBatches) };
  return { record: { kind: 'update', key, value }, result: value };
}

function journalOnly({ groupId }: SharePartitionKey): ApiError {
  const remedy =
    queueOfWorkers(groupId) === undefined ? "reset the group's offsets" : 'upgrade the workers of its queue';
  return new ApiError('INVALID_REQUEST', `a share consumer cannot continue this group's lease journal; ${remedy}`);
}

/** An update without a snapshot is ignored: the log starts between two snapshots of its key. */
function updated(
  stored: StoredShareState | undefined,
  { kind, value: update }: Exclude<ShareStateRecord, { kind: 'snapshot' }>,
): StoredShareState | null {
  if (stored === undefined) return null;
  if (kind === 'journal') {
    const { leaderEpoch, startOffset, finishedCount } = update;
    const deliveryCompleteCount = Math.min(finishedCount, INT32_MAX);
    return { ...stored, leaderEpoch, startOffset, deliveryCompleteCount, stateBatches: [] };
  }
  const startOffset = Math.max(stored.startOffset, update.startOffset);
  const stateBatches = mergeBatches(stored.stateBatches, update.stateBatches, startOffset);
  // The count in the update is not used, because it is too low if the write was overtaken by a later one.
  return {
    ...stored,
    leaderEpoch: Math.max(stored.leaderEpoch, update.leaderEpoch),
    startOffset,
    deliveryCompleteCount: countFinished(stateBatches),
    stateBatches,
  };
}

function sizeOf(id: string, state: StoredShareState | null | undefined): number {
  return state ? STATE_BYTES + 4 * id.length + BATCH_BYTES * state.stateBatches.length : 0;
}

function fencedState({ stateEpoch }: StoredShareState): ApiError {
  return new ApiError('FENCED_STATE_EPOCH', `the state of the share partition is in epoch ${stateEpoch}`);
}

function outOfMemory(): ApiError {
  return new ApiError(
    'POLICY_VIOLATION',
    'the memory for share group state is used up; delete unused share groups, or raise trunkline.group.state.max.bytes',
  );
}
