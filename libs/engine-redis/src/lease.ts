import type { AssignedPartition, Progress } from '@trunkline/bus';
import { asError } from '@trunkline/kernel';
import { type Cursor, reportTruncation } from './cursor.js';
import { type PartitionKeys, leaseKey } from './keys.js';
import type { RedisParts } from './parts.js';
import { progressOf, textOfProgress } from './progress-text.js';
import { KEEP, TAKE } from './scripts.js';

/** Of the time after which others are to go on, so much passes before a partition counts as left. */
const LEASE_PART = 0.75;

/** How many times a lease is renewed per `leaseMs`. */
export const RENEWALS_PER_LEASE = 5;

/** Why a member no longer owns a partition. */
export type LeaseLoss = 'taken-over' | 'not-renewed' | 'truncated';

/** Results of {@link KEEP}. */
const KEPT = 1;
const TRUNCATED = -1;

/** A member of a group, as a partition's lease names it. */
export interface Holder {
  readonly group: string;
  readonly member: string;
  /** Where the group hears that a partition is free. */
  readonly members: string;
}

/** What Redis knew of a partition when it was taken. */
export interface Taken {
  readonly fence: string;
  readonly position: number;
  /** Starts at the position. The reader advances it, and each commit is checked against it. */
  readonly cursor: Cursor;
  /** Of the messages behind it. */
  readonly progress: Progress;
  /** How many members died in a row over its first message. */
  readonly died: number;
  /** This member had dropped the partition, and no other has owned it since. */
  readonly isRetaken: boolean;
}

/** How long a lease lasts in Redis, ms. */
export function leaseOf(leaseMs: number): number {
  return Math.floor(leaseMs * LEASE_PART);
}

/** Takes a partition for a member; undefined while another has it. */
export async function take(parts: RedisParts, keys: PartitionKeys, holder: Holder): Promise<Taken | undefined> {
  const { group, member } = holder;
  const args = [group, member, leaseOf(parts.settings.leaseMs)];
  const answer = await parts.reads.run(TAKE, [keys.log, leaseKey(keys, group), keys.end, keys.groups], args);
  const [fence, place, progress, died, timeMs, retaken] = answer as [string, string, string, string, number, number];
  if (fence === '0') return undefined;
  const position = Number(place);
  const cursor = { offset: position, timeMs };
  return {
    fence,
    position,
    cursor,
    progress: progressOf(position, progress),
    died: Number(died),
    isRetaken: retaken === 1,
  };
}

/**
 * A partition that a member has: renews the lease, and notes in the same step what is finished. Its fencing number is in
 * each of them; who was paused for longer than the lease learns that way that the partition is another's by now, and what
 * he finished is not noted.
 */
export class Lease {
  #noted: number;
  /** The progress that Redis has. */
  #known: string;
  #renewedMs: number;
  /** When `renew` was last called. */
  #tickMs: number;
  #isNoting = false;
  #isChanged = false;
  #isOver = false;
  #trouble: string | undefined;

  /** `lost` is called once, when the partition is or may be another's. */
  constructor(
    private readonly parts: RedisParts,
    private readonly keys: PartitionKeys,
    private readonly holder: Holder,
    private readonly taken: Taken,
    readonly assigned: AssignedPartition,
    private readonly lost: (cause: LeaseLoss) => void,
  ) {
    this.#noted = taken.position;
    this.#known = textOfProgress(taken.position, taken.progress);
    this.#renewedMs = parts.settings.clock.monotonicMs();
    this.#tickMs = this.#renewedMs;
  }

  get trouble(): string | undefined {
    return this.#trouble;
  }

  /** A message is finished, or is to be tried again: that is noted within `commitMs`. */
  changed(): void {
    this.#isChanged = true;
    if (this.#isNoting || this.#isOver) return;
    this.#isNoting = true;
    this.parts.settings.clock.after(this.parts.settings.commitMs, () => void this.#note());
  }

  /** To be called several times in the time of a lease. */
  async renew(): Promise<void> {
    const { clock, leaseMs } = this.parts.settings;
    if (this.#isOver) return;
    const nowMs = clock.monotonicMs();
    const sinceTickMs = nowMs - this.#tickMs;
    this.#tickMs = nowMs;
    if (nowMs - this.#renewedMs <= leaseOf(leaseMs)) return await this.#keep(leaseOf(leaseMs));
    if (sinceTickMs > (1.5 * leaseMs) / RENEWALS_PER_LEASE) {
      // This process stalled, not Redis. The fencing number shows whether another member has taken over meanwhile.
      if (this.assigned.busy) this.#warnBlocked(sinceTickMs);
      return await this.#keep(leaseOf(leaseMs));
    }
    // Another member may own the partition by now. If none does, this last commit still counts.
    const committed = this.#keep(1);
    this.#lose('not-renewed');
    await committed;
  }

  /** Notes what is finished, and lets another have it. What cannot be noted now is done again by that one. */
  async giveBack(): Promise<void> {
    if (this.#isOver) return;
    await this.#keep(0);
    this.#isOver = true;
  }

  /** Drops the partition after its log was truncated. The next owner starts at the position that Redis still has. */
  async abandon(): Promise<void> {
    if (this.#isOver) return;
    reportTruncation(this.parts, this.assigned, this.taken.cursor);
    const released = this.#keep(0);
    this.#lose('truncated');
    await released;
  }

  async #note(): Promise<void> {
    this.#isChanged = false;
    if (!this.#isOver) await this.#keep(leaseOf(this.parts.settings.leaseMs));
    this.#isNoting = false;
    // While Redis is away, the next renewal tries again.
    if (this.#isChanged && this.#trouble === undefined) this.changed();
  }

  async #keep(leaseMs: number): Promise<void> {
    const { position, progress } = this.assigned;
    const sentMs = this.parts.settings.clock.monotonicMs();
    const { group, members } = this.holder;
    const known = textOfProgress(position, progress);
    const moved = position === this.#noted && !this.#hasFailed(position, progress) ? '' : position;
    const args = [group, this.taken.fence, leaseMs, moved, known === this.#known ? '' : known, members];
    const { log, end, groups } = this.keys;
    const { cursor } = this.taken;
    args.push(cursor.offset, cursor.timeMs);
    try {
      const result = await this.parts.reads.run(KEEP, [log, leaseKey(this.keys, group), end, groups], args);
      this.#trouble = undefined;
      if (result === TRUNCATED && !this.#isOver) reportTruncation(this.parts, this.assigned, cursor);
      if (result !== KEPT) return this.#lose(result === TRUNCATED ? 'truncated' : 'taken-over');
      this.#noted = Math.max(this.#noted, position);
      this.#known = known;
      this.#renewedMs = sentMs;
    } catch (reason) {
      this.#trouble = asError(reason).message;
    }
  }

  /** Whether the first message was handled here and is to be tried again: it kills no process. */
  #hasFailed(position: number, { retries: [first] }: Progress): boolean {
    const [before] = this.taken.progress.retries;
    return first?.offset === position && first.attempt !== (before?.offset === position ? before.attempt : 1);
  }

  #warnBlocked(blockedMs: number): void {
    const { logger, settings } = this.parts;
    const { channel, partition } = this.assigned;
    logger.warn(
      `group ${this.holder.group}: the lease on ${channel}/${partition} expired while the event loop was blocked for up to ` +
        `${Math.round(blockedMs)} ms; move the work to a worker thread, or raise leaseMs (${settings.leaseMs})`,
    );
  }

  #lose(cause: LeaseLoss): void {
    if (this.#isOver) return;
    this.#isOver = true;
    this.lost(cause);
  }
}
