import { setTimeout as sleep } from 'node:timers/promises';

const NEVER_NOTIFIED = new Int32Array(new SharedArrayBuffer(4));

/** The ways in which a handler spends its time. Only `reads` touches `message.signal`. */
const HABITS = {
  ignores: (durationMs) => sleep(durationMs),
  // This blocks the event loop like a computation, but leaves the CPU to the other processes.
  blocks: (durationMs) => Atomics.wait(NEVER_NOTIFIED, 0, 0, durationMs),
  reads: (durationMs, { signal }) => sleep(durationMs, undefined, { signal }),
};

/** Runs the items of every workload. It is not idempotent: each `end` that it records is an effect. */
export class Handler {
  #isPoolClosed = false;
  #count = 0;
  #log;

  constructor(log) {
    this.#log = log;
  }

  /** Closes like a database pool, which does not wait for the handlers that use it. */
  onModuleDestroy() {
    this.#isPoolClosed = true;
    this.#log.write('pool-closed');
  }

  async run({ name, pattern }, { id, key, habit, durationMs }, message) {
    const run = `${this.#log.source}/${++this.#count}`;
    const blocksMs = habit === 'blocks' ? durationMs : undefined;
    this.#log.write('start', { run, id, workload: name, pattern, key, blocksMs, messageId: message.id });
    try {
      await HABITS[habit](durationMs, message);
    } catch (error) {
      if (error.name === 'AbortError') this.#log.write('abort', { run, id, reason: String(error.cause) });
      throw error;
    }
    if (this.#isPoolClosed) {
      this.#log.write('abort', { run, id, reason: 'the pool is closed' });
      throw new Error('cannot query a closed pool');
    }
    this.#log.write('end', { run, id });
  }
}
