import { closeSync, openSync, readFileSync } from 'node:fs';
import { StringDecoder } from 'node:string_decoder';

/** Follows an `EventLog` while processes append to it. A day polls it often, so each line is parsed only once. */
export class History {
  #events = [];
  #decoder = new StringDecoder();
  #partialLine = '';
  #file;

  constructor(path) {
    this.#file = openSync(path, 'r');
  }

  /** The events so far, in the order in which they were written. */
  read() {
    const lines = (this.#partialLine + this.#decoder.write(readFileSync(this.#file))).split('\n');
    this.#partialLine = lines.pop();
    for (const line of lines) this.#events.push(JSON.parse(line));
    return this.#events;
  }

  /** Those of `ids` that have no event of this type yet. */
  without(type, ids) {
    const events = this.read().filter((event) => event.type === type);
    return ids.filter((id) => !events.some((event) => event.id === id));
  }

  close() {
    closeSync(this.#file);
  }
}
