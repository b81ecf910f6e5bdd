import { setTimeout as sleep } from 'node:timers/promises';
import { Bus, call, json, queue, topic } from '@trunkline/bus';
import { kafka } from '@trunkline/engine-kafka';
import { nodeClock, nodeRandom } from '@trunkline/platform';
import { until } from '@trunkline/test-support';

const Placed = topic('shop.placed', json<number>());
const Ship = queue('shop.ship', json<number>());
const Price = call('shop.price', { request: json<number>(), reply: json<number>(), redeliver: true });
const INTERVAL_MS = 50;
const LIMIT_MS = 90_000;

/** The service `web` sends events, jobs and calls without a break to two instances of `worker`. */
export class Shop {
  readonly web: Bus;
  readonly workers: Bus[];
  /** Rejected sends and calls, and logged denials. */
  readonly failures: string[] = [];
  readonly #handled = { events: [] as number[], jobs: [] as number[], calls: [] as number[] };
  readonly #sends: Promise<unknown>[] = [];
  #rounds = 0;
  #isSending = false;

  constructor(brokers: string[], password: string) {
    const record = (...line: unknown[]) => {
      if (JSON.stringify(line).includes('AUTHORIZATION')) this.failures.push(JSON.stringify(line));
    };
    const logger = { debug() {}, info() {}, warn: record, error: record };
    const busOf = (service: string) => {
      const engine = kafka({ brokers, sasl: { mechanism: 'SCRAM-SHA-512', username: service, password } });
      return new Bus({ service, engine, logger, clock: nodeClock, random: nodeRandom });
    };
    this.web = busOf('web');
    this.web.declare([Placed, Ship, Price]);
    this.workers = [busOf('worker'), busOf('worker')];
    for (const worker of this.workers) {
      worker.subscribe(Placed, (id) => void this.#handled.events.push(id));
      worker.work(Ship, (id) => void this.#handled.jobs.push(id));
      worker.respond(Price, (id) => this.#handled.calls.push(id));
    }
  }

  get repeats(): string[] {
    return Object.entries(this.#handled).flatMap(([kind, ids]) =>
      ids.filter((id, at) => ids.indexOf(id) < at).map((id) => `${kind} ${id}`),
    );
  }

  async start(): Promise<void> {
    await Promise.all([this.web, ...this.workers].map((bus) => bus.start()));
    await until('the workers are up', () => this.workers.every((bus) => bus.health().status === 'up'), LIMIT_MS);
    this.#isSending = true;
    void this.#send();
  }

  /** Waits until everything that was sent so far, and some more, has been handled, or until something fails. */
  async progress(): Promise<void> {
    const count = this.#rounds + 20;
    const isComplete = (ids: number[]) => new Set(ids.filter((id) => id < count)).size === count;
    const isDone = () => this.failures.length > 0 || Object.values(this.#handled).every(isComplete);
    await until(`${count} rounds are handled`, isDone, LIMIT_MS);
  }

  async close(): Promise<void> {
    this.#isSending = false;
    await Promise.all(this.#sends);
    await Promise.all([this.web, ...this.workers].map((bus) => bus.close()));
  }

  async #send(): Promise<void> {
    while (this.#isSending) {
      const id = this.#rounds++;
      for (const sent of [this.web.publish(Placed, id), this.web.enqueue(Ship, id), this.web.request(Price, id)]) {
        this.#sends.push(sent.catch((reason) => this.failures.push(String(reason))));
      }
      await sleep(INTERVAL_MS);
    }
  }
}
