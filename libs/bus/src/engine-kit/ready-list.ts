import type { Entry } from './partition-queue.js';

/** A FIFO list of the messages that may start. */
export class ReadyList {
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
