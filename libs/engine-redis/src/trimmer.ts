import { TrunklineError } from '@trunkline/bus';
import type { Logger, Timer } from '@trunkline/kernel';
import type { ChannelAbout } from './channels.js';
import type { Connection } from './connection.js';
import { isOutOfMemory } from './errors.js';
import type { PartitionKeys } from './keys.js';
import type { RedisSettings } from './options.js';
import { CHECK_MEMORY, TRIM } from './scripts.js';

/** How often the partitions that this process uses are trimmed, ms. */
const EVERY_MS = 10_000;
/** A partition that grows by so many messages is trimmed at once. */
const MESSAGES_MAX = 5_000;
/** What requests and replies are kept for after they were read, ms and messages. */
const BRIEF_MS = 60_000;
const BRIEF_MESSAGES = 10_000;
/** Memory that those of a partition may take, more or less: items of streams and parts of uploads are large. */
const BRIEF_BYTES = 268_435_456;

interface Growing {
  readonly keys: PartitionKeys;
  readonly about: ChannelAbout;
  messages: number;
  bytes: number;
}

/** Keeps the memory of Redis bounded: see {@link TRIM} for what goes. */
export class Trimmer {
  readonly #used = new Map<string, Growing>();
  #timer: Timer | undefined;
  /** Whether a rejected trim was logged in this round. */
  #hasWarned = false;

  constructor(
    private readonly connection: Connection,
    private readonly settings: RedisSettings,
    private readonly logger: Logger,
  ) {}

  begin(): void {
    this.#timer = this.settings.clock.after(EVERY_MS, () => {
      void this.#trimUsed();
      this.begin();
    });
  }

  /** Trims once more: maybe nobody comes after us. */
  async close(): Promise<void> {
    this.#timer?.cancel();
    if (this.connection.trouble === undefined) await this.#trimUsed();
  }

  /** `messages` of so many bytes were written to a partition, or it was read. */
  used(keys: PartitionKeys, about: ChannelAbout, messages: number, bytes: number): void {
    const growing = this.#used.get(keys.own) ?? { keys, about, messages: 0, bytes: 0 };
    this.#used.set(keys.own, growing);
    growing.messages += messages;
    growing.bytes += bytes;
    const isLarge = about.isBrief && growing.bytes >= BRIEF_BYTES / 8;
    if (growing.messages < MESSAGES_MAX && !isLarge) return;
    growing.messages = 0;
    growing.bytes = 0;
    void this.trim(keys, about);
  }

  async #trimUsed(): Promise<void> {
    const used = [...this.#used.values()];
    this.#used.clear();
    this.#hasWarned = false;
    await Promise.all(used.map(({ keys, about }) => this.trim(keys, about)));
  }

  /** Trims one partition now. Never rejects: what cannot be trimmed now is trimmed next time. */
  async trim(keys: PartitionKeys, about: ChannelAbout): Promise<void> {
    const { retentionMs, isWork } = about;
    const args = [retentionMs, ...(await this.#replayLimits(keys, about)), isWork ? retentionMs : 0];
    try {
      await this.connection.run(TRIM, [keys.log, keys.end, keys.due, keys.groups], args);
    } catch (reason) {
      const { code, message } = TrunklineError.from(reason, 'ENGINE_UNAVAILABLE');
      // Senders and subscriptions report an outage themselves.
      if (code !== 'ENGINE_REFUSED' || this.#hasWarned) return;
      this.#hasWarned = true;
      this.logger.warn(`cannot trim ${keys.log}, so it keeps growing: ${message}`);
    }
  }

  /** The arguments of {@link TRIM} for messages that every group has acknowledged. */
  async #replayLimits(keys: PartitionKeys, about: ChannelAbout): Promise<readonly number[]> {
    const { retentionMs, isBrief, isCompact, isWork } = about;
    const { replayMs, replayMessagesMax } = this.settings;
    if (isCompact) return [retentionMs, Number.MAX_SAFE_INTEGER, 0, 0];
    if (isBrief) return [Math.min(BRIEF_MS, retentionMs), BRIEF_MESSAGES, 1, BRIEF_BYTES];
    // Finished jobs are kept only for replay. On a full Redis they would block senders long after the queue is drained.
    const messages = isWork && (await this.#isFull(keys)) ? 0 : replayMessagesMax;
    return [Math.min(replayMs, retentionMs), messages, 0, 0];
  }

  #isFull({ log }: PartitionKeys): Promise<boolean> {
    return this.connection.run(CHECK_MEMORY, [log], []).then(() => false, isOutOfMemory);
  }
}
