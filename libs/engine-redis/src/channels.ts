import { type ChannelSpec, TrunklineError } from '@trunkline/bus';
import type { Connection } from './connection.js';
import type { Keys } from './keys.js';
import type { RedisSettings } from './options.js';
import { ABOUT_FIELDS, MAKE } from './scripts.js';

/** What a channel was made with. It never changes, but for one that turns out to be a queue. */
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

  constructor(
    private readonly connection: Connection,
    private readonly keys: Keys,
    private readonly settings: RedisSettings,
  ) {}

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

  /** Writes the settings of known channels back where Redis has lost them. Never rejects: each reconnect tries again. */
  async restore(channels: readonly string[] = [...this.#known.keys()]): Promise<void> {
    for (const channel of channels) {
      const about = this.#known.get(channel);
      if (about === undefined) continue;
      const args = [about.partitions, about.retentionMs, Number(about.isBrief), Number(about.isWork)];
      await this.connection.run(MAKE, [this.keys.about(channel)], args).catch(() => {});
    }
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
    const about = {
      partitions: Number(partitions),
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
