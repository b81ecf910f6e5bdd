import { DeadlineHeap, NumberMap } from '@trunkline/kernel';
import { LEASE_LIMITS, appendRange, ascending } from '@trunkline/protocol';
import type { Now } from '../../state-machine.js';
import { type DeliveryCounters, newDeliveryCounters } from '../../share/share-partition.js';
import { type LeaseChanges, type LeaseHolder, NO_HOLDER, type RecordDetails } from './journal-entries.js';
import { type KeyQueue, KeyScheduler, NO_KEY } from './key-scheduler.js';
import { type LeaseAttachment, type LeaseMember, LeaseMembers } from './lease-members.js';
import { ScanProgress } from './scan-progress.js';

/** A record that is leased or has details. Other unfinished records are only an offset in the queue of their key. */
interface TrackedRecord {
  readonly offset: number;
  /** Undefined for a restored record that the scan has not reached. */
  queue: KeyQueue | undefined;
  owner: LeaseMember | undefined;
  dueMs: number;
  lostCount: number;
  state: Uint8Array | null;
  hasNewDetails: boolean;
}

/** The stored state, and what a new leader knows about its holders. */
export interface LeaseRestoration extends LeaseChanges {
  readonly startOffset: number;
  /** Whether a holder is known to have exited. */
  readonly isDead?: (holder: LeaseHolder) => boolean;
}

/** Estimates of heap. */
const BYTES = { record: 12, key: 220, tracked: 220, state: 200, member: 900 } as const;

/**
 * The leases of one partition for one share group. It is a pure state machine without a clock or I/O.
 *
 * A record has at most one lease. The leased records of a key belong to one member, and are its earliest unfinished
 * ones. Changes take effect immediately; the caller stores `takeChanges` before it reports them to a member.
 */
export class LeasePartition {
  readonly members = new LeaseMembers();
  readonly #progress: ScanProgress;
  readonly #tracked = new NumberMap<TrackedRecord>();
  readonly #delays = new DeadlineHeap<number>();
  readonly #scheduler = new KeyScheduler((offset) => this.#isDelayed(offset));
  /** The restored offsets that the scan has not passed, highest first. */
  readonly #unscanned: number[];
  readonly #lastRestoredLease: number = -1;
  #changed: number[] = [];
  #hasSkipped = false;
  #logStartOffset = 0;
  #stateBytes = 0;
  leasedCount = 0;

  constructor(
    stored: LeaseRestoration,
    now: Now,
    private readonly counters: DeliveryCounters = newDeliveryCounters(),
  ) {
    this.#progress = new ScanProgress(stored.startOffset, stored.finished);
    for (const { offset, dueMs, lostCount, state } of stored.details) {
      const record = this.#track(offset, undefined);
      record.lostCount = lostCount;
      this.#setState(record, state);
      this.#setDue(record, dueMs > now.wallMs ? dueMs : 0);
    }
    for (const { holder, offsets } of stored.leases) {
      const member = this.members.restore(holder, now.monotonicMs + (stored.isDead?.(holder) ? 0 : holder.leaseMs));
      for (const offset of offsets) {
        this.#lease(this.#track(offset, undefined), member);
        this.#lastRestoredLease = Math.max(this.#lastRestoredLease, offset);
      }
    }
    this.#unscanned = this.#tracked.keys().sort((left, right) => right - left);
  }

  /** The first unfinished offset. */
  get startOffset(): number {
    return this.#progress.startOffset;
  }

  /** The next offset to pass to {@link index}. */
  get scanOffset(): number {
    return this.#progress.scanOffset;
  }

  /** The number of finished offsets, counted from offset 0. */
  get finishedTotal(): number {
    return this.#progress.finishedTotal;
  }

  get indexedCount(): number {
    return this.#progress.indexedCount;
  }

  /** How many indexed records could start now. It may be too high until the next `acquire`. */
  get availableCount(): number {
    return this.isRecovering ? 0 : this.#scheduler.availableCount;
  }

  /** Whether the key of some restored lease is still unknown. Nothing is handed out until the scan has passed it. */
  get isRecovering(): boolean {
    return this.scanOffset <= this.#lastRestoredLease;
  }

  /** The offsets that the scan must still pass to reach the last restored lease. */
  get unrecoveredOffsets(): number {
    return Math.max(0, this.#lastRestoredLease + 1 - this.scanOffset);
  }

  get hasChanges(): boolean {
    return this.#changed.length > 0 || this.#hasSkipped;
  }

  /** An estimate of the heap. */
  get sizeBytes(): number {
    const index = BYTES.record * this.indexedCount + BYTES.key * this.#scheduler.keyCount + this.#progress.sizeBytes;
    return index + BYTES.tracked * this.#tracked.size + this.#stateBytes + BYTES.member * this.members.size;
  }

  /** How long until {@link tick} has something to do; Infinity if never. */
  nextTickInMs(now: Now): number {
    return Math.min(this.members.nextExpiryMs - now.monotonicMs, (this.#delays.peek()?.atMs ?? Infinity) - now.wallMs);
  }

  /** Adds the next record of the log, with the hash of its key or `NO_KEY`. Offsets that were left out have no record. */
  index(offset: number, key: number): void {
    if (offset > this.scanOffset) this.skipTo(offset);
    if (offset !== this.scanOffset) return;
    if (this.#progress.index()) {
      const record = this.#unscanned.length > 0 ? this.#tracked.get(offset) : undefined;
      const status = record?.owner ? 'leased' : record?.dueMs ? 'delayed' : 'available';
      const queue = this.#scheduler.add(offset, key, status);
      if (record !== undefined) record.queue = queue;
    }
    if (this.#unscanned.length > 0) this.#passRestored();
  }

  /** Notes that the log has no further record before `offset`. */
  skipTo(offset: number): void {
    if (offset <= this.scanOffset) return;
    this.#progress.advance(offset);
    this.#hasSkipped = true;
    this.#passRestored();
  }

  /** Finishes the records that retention or DeleteRecords has removed. Leased ones stay with their members. */
  advanceLogStart(logStartOffset: number): void {
    if (logStartOffset <= this.#logStartOffset) return;
    this.#logStartOffset = logStartOffset;
    if (logStartOffset <= this.startOffset) return;
    this.skipTo(logStartOffset);
    const isKept = (offset: number): boolean => {
      if (offset >= logStartOffset || this.#tracked.get(offset)?.owner !== undefined) return true;
      this.#untrack(offset);
      this.#progress.finish(offset);
      return false;
    };
    this.#scheduler.retain(isKept);
    for (const offset of this.#tracked.keys()) isKept(offset); // Delayed records without a key are in no queue.
    this.#hasSkipped = true;
  }

  /**
   * Ends the leases of members that did not renew in time, and the delays that are over.
   *
   * A closed connection ends only the leases of unordered records early. The member may be alive and unaware of it, so
   * its keys stay closed until its deadline, before which it gives them up by itself.
   */
  tick(now: Now): void {
    for (const member of this.members.takeOverdue(now.monotonicMs)) {
      const isExpired = member.deadlineMs <= now.monotonicMs;
      for (const record of this.#heldBy(member)) {
        if (!isExpired && record.queue?.key !== NO_KEY) continue;
        record.lostCount += 1;
        record.hasNewDetails = true;
        this.counters.expired += 1;
        this.#endLease(record, 'returned');
      }
      if (member.heldCount === 0) this.members.remove(member);
    }
    if (this.#delays.size === 0) return;
    for (const offset of this.#delays.takeDue(now.wallMs)) {
      const record = this.#tracked.get(offset)!;
      record.dueMs = 0;
      if (record.queue !== undefined) this.#scheduler.reopen(record.queue, offset, true);
    }
  }

  /**
   * Attaches a member that believes it holds `held`. Its other leases come from responses that it never received, and
   * are given back. Throws as {@link LeaseMembers.attach} does.
   */
  attach(attachment: LeaseAttachment, held: readonly number[], nowMs: number): LeaseMember {
    const member = this.members.attach(attachment, nowMs);
    const claimed = new Set(held);
    for (const { offset } of this.#heldBy(member)) if (!claimed.has(offset)) this.giveBack(member, offset);
    return member;
  }

  /** Removes a member, and gives back what it holds. */
  leave(member: LeaseMember): void {
    for (const record of this.#heldBy(member)) this.#endLease(record, 'returned');
    this.members.remove(member);
  }

  holds(member: LeaseMember, offset: number): boolean {
    return this.#tracked.get(offset)?.owner === member;
  }

  /** Leases up to `count` records, at most `runMax` of one key. Any prefix of the result is a valid result too. */
  acquire(member: LeaseMember, count: number, runMax: number): readonly RecordDetails[] {
    const records: TrackedRecord[] = [];
    if (this.isRecovering) return records;
    this.#scheduler.take(Math.min(count, LEASE_LIMITS.heldRecordsMax - member.heldCount), runMax, (offset, queue) => {
      const record = this.#track(offset, queue);
      this.#lease(record, member);
      this.#changed.push(offset);
      records.push(record);
    });
    this.counters.acquired += records.length;
    return records;
  }

  /** Finishes a record. Like `release` and `giveBack`, it returns false unless the member holds the record. */
  accept(member: LeaseMember, offset: number): boolean {
    const record = this.#tracked.get(offset);
    if (record?.owner !== member) return false;
    this.#endLease(record, 'finished');
    this.#untrack(offset);
    this.#progress.finish(offset);
    this.counters.accepted += 1;
    return true;
  }

  /** Makes a record available from `dueMs` (0: now), and resets its count of lost leases. Null keeps its state. */
  release(member: LeaseMember, offset: number, dueMs: number, state: Uint8Array | null): boolean {
    const record = this.#tracked.get(offset);
    if (record?.owner !== member) return false;
    record.lostCount = 0;
    record.hasNewDetails = true;
    if (state !== null) this.#setState(record, new Uint8Array(state));
    this.#setDue(record, dueMs);
    this.#endLease(record, 'released');
    this.counters.released += 1;
    return true;
  }

  giveBack(member: LeaseMember, offset: number): boolean {
    const record = this.#tracked.get(offset);
    if (record?.owner !== member) return false;
    this.#endLease(record, 'returned');
    return true;
  }

  /** Returns what has changed since the last call. The caller must store it, or discard this object. */
  takeChanges(): LeaseChanges {
    const finished: number[] = [];
    const details: RecordDetails[] = [];
    const leases = new Map<LeaseHolder, number[]>().set(NO_HOLDER, []);
    let previous = -1;
    for (const offset of ascending(this.#changed)) {
      if (offset === previous) continue;
      previous = offset;
      const record = this.#tracked.get(offset);
      if (record === undefined && this.#progress.isFinished(offset)) appendRange(finished, offset, offset + 1);
      else addTo(leases, record?.owner?.attachment ?? NO_HOLDER, offset);
      if (record?.hasNewDetails !== true) continue;
      record.hasNewDetails = false;
      details.push(record);
    }
    this.#changed = [];
    this.#hasSkipped = false;
    return { finished, details, leases: listOf(leases) };
  }

  /** The complete state from the start offset on. */
  checkpoint(): LeaseChanges {
    const details: RecordDetails[] = [];
    const leases = new Map<LeaseHolder, number[]>();
    for (const record of this.#tracked.values()) {
      if (hasDetails(record)) details.push(record);
      if (record.owner !== undefined) addTo(leases, record.owner.attachment, record.offset);
    }
    const finished = this.#progress.finishedRanges();
    return { finished, details, leases: listOf(leases) };
  }

  #isDelayed(offset: number): boolean {
    return this.#delays.size > 0 && (this.#tracked.get(offset)?.dueMs ?? 0) > 0;
  }

  #heldBy(member: LeaseMember): readonly TrackedRecord[] {
    if (member.heldCount === 0) return [];
    const held = this.#tracked.values().filter(({ owner }) => owner === member);
    return held.sort((left, right) => left.offset - right.offset);
  }

  #track(offset: number, queue: KeyQueue | undefined): TrackedRecord {
    let record = this.#tracked.get(offset);
    if (record === undefined) {
      record = { offset, queue, owner: undefined, dueMs: 0, lostCount: 0, state: null, hasNewDetails: false };
      this.#tracked.set(offset, record);
    }
    return record;
  }

  #untrack(offset: number): void {
    const record = this.#tracked.get(offset);
    if (record === undefined) return;
    this.#setState(record, null);
    this.#setDue(record, 0);
    this.#tracked.delete(offset);
  }

  #lease(record: TrackedRecord, member: LeaseMember): void {
    // A restored record has both a delay and a lease if only the first part of its release was stored.
    this.#setDue(record, 0);
    record.owner = member;
    member.heldCount += 1;
    this.leasedCount += 1;
  }

  #endLease(record: TrackedRecord, outcome: 'finished' | 'released' | 'returned'): void {
    const { offset, queue } = record;
    record.owner!.heldCount -= 1;
    record.owner = undefined;
    this.leasedCount -= 1;
    this.#changed.push(offset);
    if (queue !== undefined) this.#scheduler.endLease(queue, offset, outcome);
    if (outcome === 'returned' && !hasDetails(record) && !record.hasNewDetails) this.#tracked.delete(offset);
  }

  #setState(record: TrackedRecord, state: Uint8Array | null): void {
    if (record.state !== null) this.#stateBytes -= BYTES.state + record.state.length;
    if (state !== null) this.#stateBytes += BYTES.state + state.length;
    record.state = state;
  }

  #setDue(record: TrackedRecord, dueMs: number): void {
    if (dueMs !== record.dueMs) this.#delays.set(record.offset, dueMs > 0 ? dueMs : undefined);
    record.dueMs = dueMs;
  }

  /** Forgets the restored records that the scan has passed without finding them in the log. */
  #passRestored(): void {
    while ((this.#unscanned.at(-1) ?? Infinity) < this.scanOffset) {
      const offset = this.#unscanned.pop()!;
      this.#progress.passed(offset);
      const record = this.#tracked.get(offset);
      if (record === undefined || record.queue !== undefined) continue;
      if (record.owner !== undefined) this.#endLease(record, 'finished');
      this.#untrack(offset);
    }
  }
}

function hasDetails({ dueMs, lostCount, state }: RecordDetails): boolean {
  return dueMs > 0 || lostCount > 0 || state !== null;
}

function listOf(leases: ReadonlyMap<LeaseHolder, number[]>): LeaseChanges['leases'] {
  const list: LeaseChanges['leases'][number][] = [];
  leases.forEach((offsets, holder) => list.push({ holder, offsets }));
  return list;
}

function addTo(leases: Map<LeaseHolder, number[]>, holder: LeaseHolder, offset: number): void {
  const offsets = leases.get(holder);
  if (offsets === undefined) leases.set(holder, [offset]);
  else offsets.push(offset);
}
