import { sleep } from '../load.mjs';
import { CountTo, KeyedEvent, Job, Sum, Double } from './contracts.mjs';

const JOB_EVERY_MS = 25;
const EVENT_EVERY_MS = 20;
const CALL_EVERY_MS = 20;
const CALLERS = 4;
/** One job in this many fails on every attempt. */
const FAILING_JOB_INTERVAL = 40;
const KEYS = 50;
const ITEMS = 200;

/** Counts the outcomes of one kind of call. */
class CallOutcomes {
  correct = 0;
  wrong = 0;
  slowestMs = 0;
  /** Counts by error code. */
  errors = new Map();

  async expect(value, call) {
    const startedMs = performance.now();
    try {
      if ((await call) === value) this.correct += 1;
      else this.wrong += 1;
    } catch (reason) {
      const code = reason.remoteCode ?? reason.code ?? reason.name;
      this.errors.set(code, (this.errors.get(code) ?? 0) + 1);
    }
    this.slowestMs = Math.max(this.slowestMs, performance.now() - startedMs);
  }

  /** Whether no result was wrong and every error had one of these codes. */
  hasOnly(...codes) {
    return this.wrong === 0 && [...this.errors.keys()].every((code) => codes.includes(code));
  }

  text() {
    const errors = [...this.errors].map(([code, count]) => `, ${count} ${code}`).join('');
    return `${this.correct} correct, ${this.wrong} wrong${errors}, slowest ${(this.slowestMs / 1_000).toFixed(1)} s`;
  }
}

/** The load of a front-end service, sent through one bus until the `stop` signal is aborted. */
export class Load {
  requests = new CallOutcomes();
  streams = new CallOutcomes();
  uploads = new CallOutcomes();
  rejected = 0;
  accepted = 0;

  constructor(bus, eventLog, stop) {
    this.bus = bus;
    this.eventLog = eventLog;
    this.stop = stop;
  }

  /** Resolves after the stop signal, once every operation has settled. */
  async run() {
    const callers = Array.from({ length: CALLERS }, (_, index) =>
      this.#sequentially(CALL_EVERY_MS, async (count) => {
        const value = count * CALLERS + index;
        await this.requests.expect(2 * value, this.bus.request(Double, value));
      }),
    );
    await Promise.all([
      ...callers,
      this.#sequentially(CALL_EVERY_MS, () => this.streams.expect(ITEMS, this.#countItems())),
      this.#sequentially(CALL_EVERY_MS, (from) => {
        const parts = Array.from({ length: ITEMS }, (_, part) => part);
        return this.uploads.expect(from + (ITEMS * (ITEMS - 1)) / 2, this.bus.upload(Sum, from, parts));
      }),
      this.#atFixedRate(JOB_EVERY_MS, (value) => this.#enqueue(value)),
      this.#atFixedRate(EVENT_EVERY_MS, (count) => this.#publish(count % KEYS, Math.floor(count / KEYS))),
    ]);
  }

  /** Returns the number of stream items that arrived in order. */
  async #countItems() {
    let count = 0;
    for await (const item of this.bus.requestStream(CountTo, ITEMS)) if (item === count) count += 1;
    return count;
  }

  async #enqueue(value) {
    const alwaysFails = value % FAILING_JOB_INTERVAL === FAILING_JOB_INTERVAL - 1;
    this.eventLog.write('enqueued', { value, alwaysFails });
    await this.bus.enqueue(Job, { value, alwaysFails }, { key: String(value % KEYS) });
    this.eventLog.write('accepted', { value });
  }

  async #publish(key, number) {
    await this.bus.publish(KeyedEvent, { key, number }, { key: String(key) });
    this.eventLog.write('published', { key, number });
  }

  /** Runs the steps sequentially. */
  async #sequentially(everyMs, step) {
    for (let count = 0; !this.stop.aborted; count++) {
      await step(count);
      await sleep(everyMs);
    }
  }

  /** Sends at a fixed rate without waiting for earlier sends. The bus limits how many can be pending. */
  async #atFixedRate(everyMs, send) {
    const sent = new Set();
    for (let count = 0; !this.stop.aborted; count++) {
      const sending = send(count)
        .then(
          () => (this.accepted += 1),
          () => (this.rejected += 1),
        )
        .finally(() => sent.delete(sending));
      sent.add(sending);
      await sleep(everyMs);
    }
    await Promise.all(sent);
  }
}
