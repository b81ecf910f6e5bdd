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
  #running = new Set();
  #count = 0;
  #log;

  constructor(log) {
    this.#log = log;
  }

  run(workload, item, message) {
    const run = this.#run(workload, item, message).finally(() => this.#running.delete(run));
    this.#running.add(run);
    return run;
  }

  /** Waits like a database pool, which closes after its open transactions. */
  async onModuleDestroy() {
    await Promise.allSettled(this.#running);
  }

  async #run({ name, pattern }, { id, key, habit, durationMs }, message) {
    const run = `${this.#log.source}/${++this.#count}`;
    const blocksMs = habit === 'blocks' ? durationMs : undefined;
    this.#log.write('start', { run, id, workload: name, pattern, key, blocksMs, messageId: message.id });
    try {
      await HABITS[habit](durationMs, message);
    } catch (error) {
      if (error.name === 'AbortError') this.#log.write('abort', { run, id, reason: String(error.cause) });
      throw error;
    }
    this.#log.write('end', { run, id });
  }
}
