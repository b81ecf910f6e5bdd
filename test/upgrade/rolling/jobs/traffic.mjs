import { setTimeout as sleep } from 'node:timers/promises';

export const KINDS = ['plain', 'keyed', 'high', 'delayed', 'retrying'];
const KEYS = 5;
const ROUND_MS = 150;

/** Sends every kind of job to each queue until it is stopped. The senders take turns, so each key has jobs of all. */
export class Traffic {
  /** The jobs whose `enqueue` has resolved. */
  ids = [];
  #senders;
  #queues;
  #stopped = new AbortController();
  #sending;

  constructor(senders, queues) {
    this.#senders = senders;
    this.#queues = queues;
    this.#sending = this.#sendRounds();
    this.#sending.catch(() => {}); // `stop` reports the error.
  }

  /** Rejects if any `enqueue` did. */
  stop() {
    this.#stopped.abort();
    return this.#sending;
  }

  async #sendRounds() {
    for (let round = 0; !this.#stopped.signal.aborted; round++) {
      await Promise.all([sleep(ROUND_MS), ...this.#queues.map((queue) => this.#sendRound(queue, round))]);
    }
  }

  async #sendRound(queue, round) {
    for (const [index, sender] of this.#senders.entries()) {
      const position = round * this.#senders.length + index;
      const key = `key-${round % KEYS}`;
      // A job that fails once makes the later jobs of its key wait for its retry.
      const ordered = { position, durationMs: 10, failures: position % 7 === 0 ? 1 : 0 };
      const kinds = {
        plain: { job: { text: 'Grüße 🚚' } },
        keyed: { job: ordered, options: { key } },
        high: { job: ordered, options: { key: `high-${key}`, priority: 'high' } },
        delayed: { options: { delayMs: 700 } },
        retrying: { job: { failures: 2 } },
      };
      await Promise.all(
        KINDS.map(async (kind) => {
          const { job, options = {} } = kinds[kind];
          const id = `${queue}-${kind}-${position}`;
          await sender.run('enqueue', queue, { id, type: kind, ...job }, options);
          this.ids.push(id);
        }),
      );
    }
  }
}
