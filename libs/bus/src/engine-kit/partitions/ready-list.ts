import type { Entry } from './partition-queue.js';

/** A FIFO list of the messages that may start. */
class ReadyList {
  #first: Entry | undefined;
  #last: Entry | undefined;

  get isEmpty(): boolean {
    return this.#first === undefined;
  }

  push(entry: Entry): void {
    if (this.#last === undefined) this.#first = entry;
    else this.#last.nextReady = entry;
    this.#last = entry;
  }

  unshift(entry: Entry): void {
    entry.nextReady = this.#first;
    this.#first = entry;
    this.#last ??= entry;
  }

  shift(): Entry | undefined {
    const entry = this.#first;
    if (entry === undefined) return undefined;
    this.#first = entry.nextReady;
    if (this.#first === undefined) this.#last = undefined;
    entry.nextReady = undefined;
    return entry;
  }
}

const PREFERRED_STARTS_MAX = 7;

/** The messages that may start, with those of the preferred channels first. See `DispatcherOptions.preferred`. */
export class ReadyMessages {
  readonly #normal = new ReadyList();
  readonly #preferred = new ReadyList();
  /** Preferred messages started since the last other message. */
  #preferredStarts = 0;

  constructor(private readonly preferredChannels: readonly string[]) {}

  get isEmpty(): boolean {
    return this.#normal.isEmpty && this.#preferred.isEmpty;
  }

  push(entry: Entry): void {
    this.#listOf(entry).push(entry);
    entry.queue.ready += 1;
  }

  /** Returns messages that could not start to the front. */
  putBack(entries: readonly Entry[]): void {
    for (const entry of entries.toReversed()) {
      this.#listOf(entry).unshift(entry);
      entry.queue.ready += 1;
    }
  }

  shift(): Entry | undefined {
    const preferred = this.#preferredStarts < PREFERRED_STARTS_MAX ? this.#preferred.shift() : undefined;
    this.#preferredStarts = preferred === undefined ? 0 : this.#preferredStarts + 1;
    const entry = preferred ?? this.#normal.shift() ?? this.#preferred.shift();
    if (entry !== undefined) entry.queue.ready -= 1;
    return entry;
  }

  #listOf({ queue }: Entry): ReadyList {
    if (this.preferredChannels.length === 0) return this.#normal;
    return this.preferredChannels.includes(queue.channel) ? this.#preferred : this.#normal;
  }
}
