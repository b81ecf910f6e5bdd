import type { BusContext } from '../core/context.js';
import { ignoreRefusal } from '../core/errors/engine-errors.js';
import { type GroupChannel, newGroupCheck } from '../core/new-group-check.js';
import type { InitialTopicStore } from './initial-topic-store.js';

/** The topics of a pattern that are new to its service, or undefined unless it replaces a stored pattern. */
export type GainedTopics = (topics: readonly string[]) => readonly string[] | undefined;

/**
 * The first start of a pattern that skips no history. Once that is stored, a topic without a position is newer than the
 * pattern, so its events are wanted however old they are.
 */
export class FirstStart {
  /** The topics that the check for a new group covers. It stays empty if the handler states `from`. */
  readonly checked: GroupChannel[] = [];
  readonly #checkOf: (channels: readonly GroupChannel[]) => Promise<void>;
  #passing: Promise<void> | undefined;

  constructor(
    { engine, clock }: Pick<BusContext, 'engine' | 'clock'>,
    private readonly store: InitialTopicStore,
    private readonly gainedTopics: GainedTopics,
    handler: string,
  ) {
    const registeredMs = clock.nowMs();
    this.#checkOf = (channels) => newGroupCheck({ engine, clock }, handler, channels, 'events', registeredMs)();
  }

  /**
   * Stores the first start, or rejects with `MISUSE` if that would run old events. One verdict holds for all topics.
   * Otherwise an empty one would store a position, and the next start would pass. It runs again only after a rejection.
   */
  readonly pass = (): Promise<void> =>
    (this.#passing ??= this.#checkAndStore().catch((reason: unknown) => {
      this.#passing = undefined;
      throw reason;
    }));

  async #checkAndStore(): Promise<void> {
    const stored = await this.store.read().catch(ignoreRefusal);
    if (stored !== undefined) {
      // A stored topic has had its group deleted, so it is not newer than the pattern.
      if (this.checked.some(({ channel }) => stored.includes(channel))) await this.#checkOf(this.checked);
      return;
    }
    // A position in any topic passes, because release 0.11.0 stored no first start, and ACLs may refuse it.
    await this.#checkOf(this.checked);
    const gained = this.gainedTopics(this.checked.map(({ channel }) => channel)) ?? [];
    for (const each of this.checked) if (gained.includes(each.channel)) await this.#checkOf([each]);
    await this.store.writeRecord([]);
  }
}
