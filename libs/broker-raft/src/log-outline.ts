import { invariant, type Epoch, type Offset } from '@trunkline/kernel';
import type { StableMark } from './effects.js';
import { endOf, type EpochStart, type LogBatch, type LogShape, type SnapshotId } from './log-batch.js';
import { VoterSet, type Voter } from './voters.js';

/** How a replica's log relates to the leader's. */
export type Fit =
  | { readonly kind: 'fits' }
  | { readonly kind: 'diverges'; readonly epoch: Epoch; readonly endOffset: Offset }
  | { readonly kind: 'snapshot'; readonly id: SnapshotId };

const NO_EPOCH = 0 as Epoch;

/**
 * Everything that Raft needs to know about the log, without its records: start and end offsets, epoch boundaries, voter
 * sets and the synced end offset.
 */
export class LogOutline {
  #startOffset: Offset;
  /** The epoch of the record before the start offset, taken from the snapshot that ends there. */
  #startEpoch: Epoch;
  #endOffset: Offset;
  #stableEnd: Offset;
  /** In ascending order. */
  #epochs: EpochStart[];
  #snapshots: SnapshotId[];
  /** In ascending order. The first set applies before any record of the log. */
  #voters: { readonly offset: number; readonly set: VoterSet }[];

  constructor(shape: LogShape, initialVoters: readonly Voter[]) {
    this.#startOffset = shape.startOffset;
    this.#endOffset = shape.endOffset;
    this.#stableEnd = shape.endOffset; // The storage syncs the log when it opens it.
    this.#epochs = [...shape.epochs];
    this.#snapshots = [...shape.snapshots];
    this.#voters = shape.voters.map(({ offset, voters }) => ({ offset, set: new VoterSet(voters) }));
    const hasFirst = this.#voters[0] !== undefined && this.#voters[0].offset < shape.startOffset;
    if (!hasFirst) this.#voters.unshift({ offset: -1, set: new VoterSet(initialVoters) });
    const first = this.#snapshots[0];
    const isAligned = shape.startOffset === 0 || first?.endOffset === shape.startOffset;
    invariant(isAligned, 'a snapshot ends at the log start offset');
    this.#startEpoch = shape.startOffset === 0 ? NO_EPOCH : (first?.epoch ?? NO_EPOCH);
    invariant(shape.startOffset <= shape.endOffset, 'the log start offset is not after the end offset');
  }

  get startOffset(): Offset {
    return this.#startOffset;
  }

  get endOffset(): Offset {
    return this.#endOffset;
  }

  /** Every record below this offset is synced. */
  get stableEnd(): Offset {
    return this.#stableEnd;
  }

  get snapshots(): readonly SnapshotId[] {
    return this.#snapshots;
  }

  /** The epoch of the last record, or 0 if there never was one. */
  get lastEpoch(): Epoch {
    return this.#epochs.at(-1)?.epoch ?? this.#startEpoch;
  }

  /** The latest voter set, whether or not it is committed. */
  get voters(): VoterSet {
    return this.#voters.at(-1)!.set;
  }

  /** The voter set before the latest one, if the log still has it. */
  get earlierVoters(): VoterSet | undefined {
    return this.#voters.at(-2)?.set;
  }

  /** The offset of the record that set the latest voters. It is below the log start if they came from elsewhere. */
  get votersOffset(): number {
    return this.#voters.at(-1)!.offset;
  }

  /** Returns the voter set as of the records below `endOffset`. */
  votersAt(endOffset: Offset): VoterSet {
    const found = this.#voters.findLast(({ offset }) => offset < endOffset);
    invariant(found !== undefined, 'the voters are known from the start of the log on');
    return found.set;
  }

  /** Returns the epoch of a record that is in the log or is the last one of its first snapshot. */
  epochAt(offset: number): Epoch {
    const found = this.#epochs.findLast(({ startOffset }) => startOffset <= offset);
    return found?.epoch ?? this.#startEpoch;
  }

  snapshotIdAt(endOffset: Offset): SnapshotId {
    invariant(endOffset > 0 && endOffset <= this.#endOffset, 'a snapshot ends after a record of the log');
    return { endOffset, epoch: this.epochAt(endOffset - 1) };
  }

  /** Returns the largest epoch in the log that is at most `epoch`, and its end offset (KIP-101, KIP-279). */
  endOffsetFor(epoch: Epoch): { readonly epoch: Epoch; readonly endOffset: Offset } {
    const at = this.#epochs.findLastIndex((known) => known.epoch <= epoch);
    if (at < 0) return { epoch: this.#startEpoch, endOffset: this.#startOffset };
    return { epoch: this.#epochs[at]!.epoch, endOffset: this.#epochs[at + 1]?.startOffset ?? this.#endOffset };
  }

  /** Checks whether a log that ends at `endOffset`, with a record of `lastEpoch`, is a prefix of this one. */
  fit(endOffset: Offset, lastEpoch: Epoch): Fit {
    if (this.#startOffset === 0 && endOffset === 0 && lastEpoch === 0) return { kind: 'fits' };
    if (this.#startOffset > 0) {
      const isBehind = endOffset < this.#startOffset || lastEpoch < this.#startEpoch;
      const isOther = endOffset === this.#startOffset && lastEpoch !== this.#startEpoch;
      if (isBehind || isOther) return { kind: 'snapshot', id: this.#snapshots.at(-1)! };
    }
    const known = this.endOffsetFor(lastEpoch);
    if (known.epoch !== lastEpoch || known.endOffset < endOffset) return { kind: 'diverges', ...known };
    return { kind: 'fits' };
  }

  /**
   * Raft's election restriction: whether a log with this end offset and last epoch is at least as recent as this one.
   */
  isUpToDate(endOffset: Offset, lastEpoch: Epoch): boolean {
    return lastEpoch > this.lastEpoch || (lastEpoch === this.lastEpoch && endOffset >= this.#endOffset);
  }

  append(batch: LogBatch): void {
    invariant(batch.baseOffset === this.#endOffset, 'a batch starts at the log end offset');
    invariant(batch.count > 0, 'a batch has records');
    invariant(batch.epoch >= this.lastEpoch, 'the epochs of a log never decrease');
    if (batch.epoch > (this.#epochs.at(-1)?.epoch ?? -1)) {
      this.#epochs.push({ epoch: batch.epoch, startOffset: batch.baseOffset });
    }
    if (batch.control?.kind === 'voters') {
      this.#voters.push({ offset: batch.baseOffset, set: new VoterSet(batch.control.voters) });
    }
    this.#endOffset = endOf(batch);
  }

  /** Removes the records from `endOffset` on, which also undoes their voter changes. */
  truncateTo(endOffset: Offset): void {
    invariant(endOffset >= this.#startOffset, 'the log is not truncated below its start offset');
    this.#endOffset = endOffset;
    if (this.#stableEnd > endOffset) this.#stableEnd = endOffset;
    this.#epochs = this.#epochs.filter(({ startOffset }) => startOffset < endOffset);
    this.#voters = this.#voters.filter(({ offset }, at) => at === 0 || offset < endOffset);
  }

  /** Returns the mark for syncing the entire log, or undefined if it is already synced. */
  mark(epoch: Epoch): StableMark | undefined {
    if (this.#stableEnd === this.#endOffset) return undefined;
    return { endOffset: this.#endOffset, lastEpoch: this.epochAt(this.#endOffset - 1), epoch };
  }

  /**
   * Accepts a completed sync. Returns false if the mark is stale. The record's offset and epoch are not enough to tell,
   * because a record may have been truncated and appended again under a later leader.
   */
  confirm(mark: StableMark, epoch: Epoch): boolean {
    if (mark.epoch !== epoch || mark.endOffset > this.#endOffset || mark.endOffset <= this.#stableEnd) return false;
    if (this.epochAt(mark.endOffset - 1) !== mark.lastEpoch) return false;
    this.#stableEnd = mark.endOffset;
    return true;
  }

  /**
   * Adds a snapshot and moves the log start to the previous one, so that a slightly lagging follower needs no snapshot.
   * Returns the snapshot at the new start if the start moved.
   */
  addSnapshot(id: SnapshotId): SnapshotId | undefined {
    const last = this.#snapshots.at(-1);
    if (last !== undefined && id.endOffset <= last.endOffset) return undefined;
    invariant(id.epoch === this.epochAt(id.endOffset - 1), 'a snapshot matches the epochs of this log');
    this.#snapshots.push(id);
    return last === undefined ? undefined : this.#startAt(last);
  }

  /** Resets the log to a snapshot that was fetched from the leader. */
  reset(id: SnapshotId, voters: readonly Voter[]): void {
    this.#startOffset = id.endOffset;
    this.#startEpoch = id.epoch;
    this.#endOffset = id.endOffset;
    this.#stableEnd = id.endOffset;
    this.#epochs = [];
    this.#snapshots = [id];
    this.#voters = [{ offset: id.endOffset - 1, set: new VoterSet(voters) }];
  }

  #startAt(id: SnapshotId): SnapshotId | undefined {
    if (id.endOffset <= this.#startOffset) return undefined;
    const voters = this.votersAt(id.endOffset);
    const later = this.#voters.filter(({ offset }) => offset >= id.endOffset);
    this.#voters = [{ offset: id.endOffset - 1, set: voters }, ...later];
    this.#startOffset = id.endOffset;
    this.#startEpoch = id.epoch;
    this.#snapshots = this.#snapshots.filter(({ endOffset }) => endOffset >= id.endOffset);
    const inForce = this.#epochs.findLast(({ startOffset }) => startOffset <= id.endOffset);
    const epochs = this.#epochs.filter(({ startOffset }) => startOffset > id.endOffset);
    if (inForce !== undefined && id.endOffset < this.#endOffset) {
      epochs.unshift({ epoch: inForce.epoch, startOffset: id.endOffset });
    }
    this.#epochs = epochs;
    return id;
  }
}
