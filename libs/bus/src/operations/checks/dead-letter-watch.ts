import type { BusContext } from '../../core/context.js';
import { deadLetterChannels, markedOffset } from '../../core/dead-letter-channels.js';
import type { PartitionRange } from '../../core/engine.js';
import { ignoreRefusal, isRefusal } from '../../core/errors/engine-errors.js';
import { readHistory } from '../../engine-kit/read-history.js';
import { deleteResolvedLetters } from '../dead-letters/delete-resolved.js';
import type { Checkpoint, CheckpointStore } from './checkpoint-store.js';

/** A cleanup reads all old markers, so it runs much less often than the check. */
const CLEANUP_INTERVAL_MS = 86_400_000;

export interface DeadLetterWatchOptions {
  readonly group: string;
  /** Each of its dead letters is followed by a transaction marker, which takes an offset too. */
  readonly isTransactional: boolean;
  readonly expired: (channel: string, count: number) => void;
}

/**
 * Counts a group's dead letters that expired while open: the offsets that the start of their log has passed since the last
 * checkpoint, minus those with a marker. Markers outlive their letters, so this also works after a downtime.
 * The watch also maintains the retention of both channels, and deletes the resolved letters.
 */
export class DeadLetterWatch {
  readonly #channels: ReturnType<typeof deadLetterChannels>;
  #last: Checkpoint | undefined;
  #isRaised = false;
  #nextCleanupAtMs = -Infinity;

  constructor(
    private readonly deps: Pick<BusContext, 'engine' | 'clock' | 'logger' | 'instance'>,
    private readonly store: CheckpointStore,
    private readonly options: DeadLetterWatchOptions,
  ) {
    this.#channels = deadLetterChannels(options.group);
  }

  /** A check reads no records unless letters have expired since the last check, or a cleanup is due. */
  async check(): Promise<void> {
    const letters = await this.#rangeOf(this.#channels.letters.channel);
    if (letters === undefined) return;
    // The channel may have been created with a retention of seven days.
    if (!this.#isRaised) await this.deps.engine.ensure([{ ...this.#channels.letters, raisesRetention: true }]);
    this.#isRaised = true;
    if (letters.start === 0) this.#last = { offset: 0 };
    const hasExpired = letters.start !== this.#last?.offset;
    if (!hasExpired && letters.start === letters.end) return;
    const markers = await this.#rangeOf(this.#channels.markers.channel);
    // The markers' channel may have been created with other settings, or an operator may have raised the retention of
    // the letters.
    if (markers !== undefined) await this.deps.engine.ensure([this.#channels.markers]);
    if (hasExpired) await this.#report(letters.start, markers ?? { partition: 0, start: 0, end: 0 });
    if (letters.start < letters.end && markers !== undefined) await this.#cleanUp(letters);
  }

  async #cleanUp(letters: PartitionRange): Promise<void> {
    const { clock, logger } = this.deps;
    if (clock.monotonicMs() < this.#nextCleanupAtMs) return;
    let delayMs = CLEANUP_INTERVAL_MS;
    await deleteResolvedLetters(this.deps, this.options.group, letters).catch((reason: unknown) => {
      if (!isRefusal(reason)) throw reason;
      delayMs = Infinity;
      const advice = 'grant what "trunkline plan" lists as optional, and restart';
      logger.warn(
        `${this.#channels.letters.channel}: closed dead letters cannot be deleted, so they stay until they expire; ${advice}`,
        { error: reason.message },
      );
    });
    this.#nextCleanupAtMs = clock.monotonicMs() + delayMs;
  }

  async #report(start: number, markers: PartitionRange): Promise<void> {
    const { channel } = this.#channels.letters;
    const stored = (await this.store.read(channel).catch(ignoreRefusal))?.at(-1);
    // A checkpoint after the start of the log belongs to a channel that was deleted since.
    const known = [stored, this.#last].filter((each) => each !== undefined).filter(({ offset }) => offset <= start);
    const last = known.toSorted((left, right) => left.offset - right.offset).at(-1);
    if (last?.offset === start) return void (this.#last = last);
    const { count, next } = await this.#count(last ?? { offset: 0 }, start, markers);
    const isFirst = await this.#claim(next).catch(ignoreRefusal);
    const isRepeatable = isFirst === undefined && this.#last === undefined;
    this.#last = next;
    if (count <= 0 || isFirst === false) return;
    if (!isRepeatable) return this.options.expired(channel, count);
    // Without a checkpoint, every start would raise the same alert.
    const advice = 'to have them reported once, grant what "trunkline plan" lists as optional';
    this.deps.logger.warn(`${channel}: so far, ${count} of its dead letters expired while open; ${advice}`);
  }

  async #count(last: Checkpoint, start: number, range: PartitionRange): Promise<{ count: number; next: Checkpoint }> {
    const { markerOffset: stored = 0 } = last;
    const since = { offset: stored > range.end ? 0 : stored };
    // A clean-up may have deleted millions of letters, so each takes only a byte.
    const isResolved = new Uint8Array(start - last.offset);
    let markerOffset = range.end;
    if (since.offset < range.end) {
      for await (const record of readHistory(this.deps, this.#channels.markers.channel, { since })) {
        const letter = markedOffset(record);
        if (letter === undefined || letter < last.offset) continue;
        if (letter < start) isResolved[letter - last.offset] = 1;
        else markerOffset = Math.min(markerOffset, record.offset);
      }
    }
    const letters = Math.floor((start - last.offset) / (this.options.isTransactional ? 2 : 1));
    // Each marker that has expired unread is assumed to have resolved one of these letters.
    const count = letters - isResolved.reduce((sum, each) => sum + each, 0) - Math.max(0, range.start - since.offset);
    return { count, next: { offset: start, markerOffset, instance: this.deps.instance } };
  }

  /** Stores a checkpoint, and resolves with whether no other process had stored it before. */
  async #claim(checkpoint: Checkpoint): Promise<boolean> {
    const { channel } = this.#channels.letters;
    await this.store.write([[channel, checkpoint]]);
    // Once the checkpoint is stored these letters are not counted again, so a failed read must not suppress the report.
    const versions = await this.store.read(channel).catch(() => []);
    const first = versions.find(({ offset }) => offset === checkpoint.offset) ?? checkpoint;
    return first.instance === checkpoint.instance;
  }

  async #rangeOf(channel: string): Promise<PartitionRange | undefined> {
    return (await this.deps.engine.capabilities.admin.offsetRanges(channel))[0];
  }
}
