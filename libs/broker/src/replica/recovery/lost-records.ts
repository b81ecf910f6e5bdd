import { type Clock, type Epoch, type Logger, type Offset, offset, type Timer, type Uuid } from '@trunkline/kernel';
import type { Log, LogConfig, LogIdentity } from '@trunkline/broker-log';
import { abridged, counted } from '../../core/partition-names.js';
import type { MissingDirectory } from '../../directories/partition-check.js';

export interface LostRecordsOptions {
  readonly clock: Clock;
  readonly logger: Logger;
  readonly logDirs: readonly string[];
  readonly wasShutDownCleanly: boolean;
  /** The high watermark that the previous run checkpointed. */
  readonly knownWatermark: (identity: LogIdentity) => Offset | undefined;
  /** The end of the log that the previous run checkpointed. */
  readonly knownEnd: (identity: LogIdentity) => Offset | undefined;
  /** The leader epoch of the record before `knownEnd`. */
  readonly knownLastEpoch: (identity: LogIdentity) => number | undefined;
  /** Whether a topic that syncs now may have skipped syncs in the previous run. */
  readonly wasUnsynced: (topicId: Uuid) => boolean;
  /** Requests a new leader epoch. Only a single node needs it, because it keeps its epochs through a clean stop. */
  readonly requestEpoch?: ((identity: LogIdentity) => void) | undefined;
}

interface Gap {
  readonly identity: LogIdentity;
  readonly endOffset: number;
  readonly expectedEnd: number;
  readonly committedEnd: number;
  /** Whether the flush mode explains it. */
  readonly isAllowed: boolean;
}

/** Logs that are opened after the start are reported together, after this delay. */
const LATE_REPORT_MS = 1_000;

/** Compares the logs with the high watermarks of the previous run, and reports the records that they have lost. */
export class LostRecords {
  readonly #short = new Set<string>();
  readonly #withoutDirectory = new Set<string>();
  #gaps: Gap[] = [];
  readonly #diverged: LogIdentity[] = [];
  #isStarting = true;
  /** Whether the start has found neither a crash nor a loss. */
  #wasStartClean = false;
  #timer: Timer | undefined;

  constructor(private readonly options: LostRecordsOptions) {}

  /**
   * Checks a log that the previous run left, before anything is appended to it. Throws if the log must not be served
   * until its next leader epoch, without which consumers could not locate the loss.
   */
  check(identity: LogIdentity, log: Log, { flush }: LogConfig): void {
    const { endOffset } = log;
    if (this.#isStarting && this.#hasDiverged(identity, log)) this.#diverged.push(identity);
    const { knownWatermark, knownEnd, wasShutDownCleanly, wasUnsynced, requestEpoch, clock } = this.options;
    const committedEnd = knownWatermark(identity) ?? 0;
    const expectedEnd = Math.max(committedEnd, knownEnd(identity) ?? 0);
    if (endOffset >= expectedEnd || this.#short.has(keyOf(identity))) return;
    this.#short.add(keyOf(identity));
    const isAllowed = !wasShutDownCleanly && (flush !== 'group-commit' || wasUnsynced(identity.topicId));
    this.#gaps.push({ identity, endOffset, expectedEnd, committedEnd, isAllowed });
    if (!this.#isStarting) this.#timer ??= clock.after(LATE_REPORT_MS, () => this.#logGaps());
    if (!this.#wasStartClean || requestEpoch === undefined) return;
    requestEpoch(identity);
    throw new Error('it has lost records, and is served again in its next leader epoch');
  }

  /** Logs what the start has found, and returns the replicas that may have lost records which they had synced. */
  report(missing: readonly MissingDirectory[]): readonly LogIdentity[] {
    const { knownWatermark, knownEnd, wasShutDownCleanly, logDirs, logger } = this.options;
    this.#isStarting = false;
    const lost: LogIdentity[] = [];
    const hadRecords: string[] = [];
    for (const { identity, isCountedOn } of missing) {
      const committedEnd = knownWatermark(identity);
      // A crash can precede the creation of a directory. A stored checkpoint may list only some partitions.
      if (committedEnd === undefined && !(wasShutDownCleanly && isCountedOn)) continue;
      lost.push(identity);
      this.#withoutDirectory.add(nameOf(identity));
      if ((knownEnd(identity) ?? committedEnd) !== 0) hadRecords.push(nameOf(identity));
    }
    if (hadRecords.length > 0) {
      logger.error(
        `no directory was found for ${counted(hadRecords)} (${abridged(hadRecords)}) in ${logDirs.join(', ')}; ` +
          'an empty log is created for each, and any records that only this node had are missing',
      );
    }
    for (const identity of this.#diverged)
      logger.warn(`the last records of ${nameOf(identity)} are missing from its log, which has other ones instead`);
    const all = [
      ...lost,
      ...this.#diverged,
      ...this.#logGaps().flatMap(({ identity, isAllowed }) => (isAllowed ? [] : [identity])),
    ];
    this.#wasStartClean = wasShutDownCleanly && all.length === 0;
    return all;
  }

  /** Whether a log did not match the checkpoint, whose high watermark may then refer to other records. */
  wasDamaged(identity: LogIdentity): boolean {
    return this.#short.has(keyOf(identity)) || this.#diverged.some((each) => keyOf(each) === keyOf(identity));
  }

  close(): void {
    this.#logGaps();
  }

  /** An old copy can be long enough, if it has a tail that its replica had since truncated. */
  #hasDiverged(identity: LogIdentity, log: Log): boolean {
    const [end, expected] = [this.options.knownEnd(identity), this.options.knownLastEpoch(identity)];
    if (end === undefined || expected === undefined || log.endOffset < end) return false;
    return (epochBefore(log, end) ?? expected) !== expected;
  }

  #logGaps(): readonly Gap[] {
    const { logger } = this.options;
    const gaps = this.#gaps.filter(({ identity }) => !this.#withoutDirectory.has(nameOf(identity)));
    this.#gaps = [];
    this.#timer?.cancel();
    this.#timer = undefined;
    for (const { identity, endOffset, expectedEnd, committedEnd, isAllowed } of gaps) {
      const range = `offsets ${endOffset} to ${expectedEnd - 1} of ${nameOf(identity)}`;
      if (isAllowed) logger.info(`${range} were not synced, and did not survive the crash`);
      else
        logger.warn(
          `${range} were ${committedEnd < expectedEnd ? 'stored' : 'committed'}, and are missing from its log`,
        );
    }
    const unsynced = gaps.flatMap(({ identity, isAllowed }) => (isAllowed ? [nameOf(identity)] : []));
    if (unsynced.length > 0) {
      logger.warn(
        `the last records of ${counted(unsynced)} (${abridged(unsynced)}) are missing on this node after a crash, ` +
          'which a flush mode without syncs allows',
      );
    }
    return gaps;
  }
}

/** The leader epoch of the record before `end`, unless that has been deleted. */
export function epochBefore(log: Log, end: Offset): Epoch | undefined {
  return end > log.startOffset ? log.epochForOffset(offset(end - 1)) : undefined;
}

function keyOf({ topicId, partition }: LogIdentity): string {
  return `${topicId} ${partition}`;
}

function nameOf({ topic, partition }: LogIdentity): string {
  return `${topic}-${partition}`;
}
