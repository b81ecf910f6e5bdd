import { closeSync, openSync, readFileSync, writeSync } from 'node:fs';

/**
 * A file that all processes of a soak append to, one line per event. Writes are synchronous, so they survive a kill.
 * Timestamps come from the machine's monotonic clock, which orders the lines of different processes.
 */
export class EventLog {
  #file;

  constructor(path, source) {
    this.#file = openSync(path, 'a');
    this.source = source;
  }

  write(type, fields) {
    const at = Number(process.hrtime.bigint() / 1_000n);
    writeSync(this.#file, `${JSON.stringify({ at, source: this.source, type, ...fields })}\n`);
  }

  close() {
    closeSync(this.#file);
  }
}

/** Reads all events in time order. */
export function readEvents(path) {
  const lines = readFileSync(path, 'utf8').split('\n').filter(Boolean);
  return lines.map((line) => JSON.parse(line)).toSorted((left, right) => left.at - right.at);
}
