import { type ChannelSpec, TrunklineError } from '@trunkline/bus';
import type { Logger, Timer } from '@trunkline/kernel';
import type { Connection } from './connection.js';
import type { Keys } from './keys.js';
import type { RedisSettings } from './options.js';
import { ABOUT_FIELDS, MAKE, RESTORE } from './scripts.js';

/** What a channel was made with. It may later turn out to be a queue, or gain partitions by being re-created. */
export interface ChannelAbout {
  readonly partitions: number;
  readonly retentionMs: number;
  /** Jobs: what is not acknowledged stays, whatever `retentionMs` says. */
  readonly isWork: boolean;
  /** Requests and replies: read within moments or never. */
  readonly isBrief: boolean;
  /** The source of a table: no message is ever trimmed. */
  readonly isCompact: boolean;
  /** Dead letters, and pause and resume commands: a queue cannot drain without them, so a full Redis accepts them. */
  readonly isEssential: boolean;
}

/** Called with the new settings of a channel that now has more partitions. */
export type GrowthListener = (channel: string, about: ChannelAbout) => void;

const CHANNELS_MAX = 100_000;
/** A hundred years: nothing is compacted here, so all of it is kept. */
const FOR_EVER_MS = 36_525 * 86_400_000;

/** How long a log lives after its last message, ms; 0: until what is in it is done. */
export function logLifeMs({ isWork, retentionMs }: ChannelAbout): number {
  return isWork ? 0 : retentionMs;
}

/** Makes channels, and knows what those that exist were made with. */
export class Channels {
  readonly #known = new Map<string, ChannelAbout>();
  readonly #growthListeners = new Set<GrowthListener>();
  #timer: Timer | undefined;
  #isClosed = false;

  constructor(
    private readonly connection: Connection,
    private readonly keys: Keys,
    private readonly settings: RedisSettings,
    private readonly logger: Logger,
  ) {}

  /** Starts to check twice per `leaseMs` whether a known channel was deleted or re-created. */
  start(): void {
    if (this.#isClosed) return;
    const { clock, leaseMs } = this.settings;
    this.#timer = clock.after(leaseMs / 2, () => void this.restore().then(() => this.start()));
  }

  close(): void {
    this.#isClosed = true;
    this.#timer?.cancel();
  }

  /** Returns a function that removes the listener. */
  onGrowth(listener: GrowthListener): () => void {
    this.#growthListeners.add(listener);
    return () => void this.#growthListeners.delete(listener);
  }

  /** What this process has seen of it; undefined when it has to be looked up. */
  known(channel: string): ChannelAbout | undefined {
    return this.#known.get(channel);
  }

  async ensure(specs: readonly ChannelSpec[]): Promise<void> {
    await Promise.all(specs.map((spec) => this.#make(spec)));
  }

  /** Throws `ENGINE_REFUSED` when there is no such channel. */
  async find(channel: string): Promise<ChannelAbout> {
    const known = this.#known.get(channel);
    if (known !== undefined) return known;
    const found = await this.connection.ask('hmget', [this.keys.about(channel), ...ABOUT_FIELDS]);
    if (!Array.isArray(found) || found[0] === null) {
      throw new TrunklineError('ENGINE_REFUSED', `channel ${channel} does not exist; make it before (ensure)`);
    }
    return this.#learn(channel, found);
  }

  /**
   * Writes the settings of known channels back if Redis has lost them. If a channel was re-created with a different
   * partition count, all processes adopt the higher one, so that no partition is written without being read.
   * Never rejects: the next check tries again.
   */
  async restore(channels: readonly string[] = [...this.#known.keys()]): Promise<void> {
    for (const channel of channels) {
      const about = this.#known.get(channel);
      if (about === undefined) continue;
      const args = [about.partitions, about.retentionMs, Number(about.isBrief), Number(about.isWork)];
      const partitions = await this.connection.run(RESTORE, [this.keys.about(channel)], args).catch(() => 0);
      this.#grow(channel, Number(partitions));
    }
  }

  #grow(channel: string, partitions: number): void {
    const known = this.#known.get(channel);
    if (known === undefined || partitions <= known.partitions) return;
    const about = { ...known, partitions };
    this.#known.set(channel, about);
    this.logger.warn(
      `channel ${channel} was re-created; using ${partitions} partitions instead of ${known.partitions}`,
    );
    for (const listener of this.#growthListeners) listener(channel, about);
  }

  async #make({ channel, partitions, retentionMs, flush, compact, isWork }: ChannelSpec): Promise<void> {
    const known = this.#known.get(channel);
    if (known !== undefined && (known.isWork || isWork !== true)) return;
    if (!/^[a-zA-Z0-9._-]{1,249}$/.test(channel)) {
      throw new TrunklineError('ENGINE_REFUSED', `channel "${channel}": a name is 1 to 249 of a-z A-Z 0-9 . _ -`);
    }
    const { settings } = this;
    const keptMs = compact === true ? FOR_EVER_MS : (retentionMs ?? settings.retentionMs);
    const args = [partitions ?? settings.partitions, keptMs, flush === 'os' ? 1 : 0, isWork === true ? 1 : 0];
    this.#learn(channel, await this.connection.run(MAKE, [this.keys.about(channel)], args));
  }

  #learn(channel: string, answer: unknown): ChannelAbout {
    const [partitions, retentionMs, brief, work] = answer as readonly string[];
    this.#grow(channel, Number(partitions));
    const about = {
      partitions: Math.max(Number(partitions), this.#known.get(channel)?.partitions ?? 0),
      retentionMs: Number(retentionMs),
      isBrief: brief === '1',
      isWork: work === '1',
      isCompact: Number(retentionMs) === FOR_EVER_MS,
      isEssential: channel.endsWith('.dead') || channel === 'trunkline.pauses',
    };
    if (this.#known.size >= CHANNELS_MAX) this.#known.clear();
    this.#known.set(channel, about);
    return about;
  }
}
