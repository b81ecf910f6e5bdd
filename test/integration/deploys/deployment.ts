import { setTimeout as sleep } from 'node:timers/promises';
import { Bus, type BusEngine, type BusOptions } from '@trunkline/bus';
import { silentLogger } from '@trunkline/kernel';
import { nodeClock, nodeRandom } from '@trunkline/platform';
import { until } from '@trunkline/test-support';
import { type Audit, type Item, Ledger } from './ledger.js';

/** One version of an app's code. */
export interface Version {
  /** Default: the service has the name of its app, and default settings. */
  readonly options?: Partial<BusOptions>;
  /** Registers the handlers of an instance, before it starts. */
  readonly register?: (bus: Bus, ledger: Ledger) => unknown;
  /** Sends one item of the load from a running instance, with `ledger.send`. */
  readonly send?: (bus: Bus, item: Item, ledger: Ledger) => Promise<unknown>;
}

interface Instance {
  readonly app: string;
  readonly version: Version;
  readonly bus: Bus;
}

export const WAIT_MS = 40_000;
const INSTANCES = 2;
const KEYS = 12;
const ROUND_PAUSE_MS = 40;
/** How many rounds of the load each mix of versions gets. */
const ROUNDS_PER_STEP = 8;

/** Apps of two instances each, whose code is replaced one instance at a time while all of them send. */
export class Deployment {
  readonly ledger = new Ledger();
  /** The warnings and errors of all instances. */
  readonly warnings: string[] = [];
  readonly #running = new Set<Instance>();
  readonly #created: Bus[] = [];
  readonly #sendErrors: unknown[] = [];
  #rounds = 0;
  #load: { readonly stop: AbortController; readonly ended: Promise<void> } | undefined;

  constructor(private readonly engine: () => BusEngine) {}

  /** The buses of an app's running instances, oldest first. */
  buses(app = 'shop'): Bus[] {
    return [...this.#running].filter((each) => each.app === app).map(({ bus }) => bus);
  }

  /** Starts an app's first instances together. Later calls start one new instance before they stop each old one. */
  async deploy(version: Version, app = 'shop'): Promise<void> {
    const old = this.buses(app);
    if (old.length === 0) await Promise.all(Array.from({ length: INSTANCES }, () => this.start(version, app)));
    for (const bus of old) {
      await this.start(version, app);
      await this.stop(bus);
    }
  }

  /** Adds one instance, and runs the load for a step. */
  async start(version: Version, app = 'shop'): Promise<Bus> {
    const record = (text: string): void => void this.warnings.push(text);
    const ports = { clock: nodeClock, random: nodeRandom, logger: { ...silentLogger, warn: record, error: record } };
    const bus = new Bus({ service: app, engine: this.engine(), ...ports, ...version.options });
    this.#created.push(bus);
    version.register?.(bus, this.ledger);
    await bus.start();
    this.#running.add({ app, version, bus });
    await this.runLoad();
    return bus;
  }

  /** Shuts one instance down gracefully, and runs the load for a step. */
  async stop(bus: Bus): Promise<void> {
    for (const each of this.#running) if (each.bus === bus) this.#running.delete(each);
    await this.runLoad(1); // Its last sends finish, as its HTTP requests would.
    await bus.drain();
    await this.runLoad();
  }

  /** Starts the load if it is stopped, and waits for some rounds. Each round sends one item per key. */
  async runLoad(rounds = ROUNDS_PER_STEP): Promise<void> {
    const target = this.#rounds + rounds;
    if (this.#load === undefined) {
      const stop = new AbortController();
      this.#load = { stop, ended: this.#send(stop.signal) };
    }
    await until(`the load has run for ${rounds} rounds`, () => this.#rounds >= target, WAIT_MS);
  }

  /** Stops the load until the next step. Rejects if a send has failed. */
  async stopLoad(): Promise<void> {
    this.#load?.stop.abort();
    await this.#load?.ended;
    this.#load = undefined;
    if (this.#sendErrors.length > 0) throw this.#sendErrors[0];
  }

  /** Stops the load, lets a handler catch up, and audits it. `expected` defaults to the ids sent under its label. */
  async audit(label: string, expected?: () => readonly number[]): Promise<Audit> {
    await this.stopLoad();
    const audit = (): Audit => this.ledger.audit(label, expected?.());
    // After a timeout, the result names the missing ids.
    await until(`${label} has caught up`, () => audit().missing.length === 0, WAIT_MS).catch(() => {});
    return audit();
  }

  async close(): Promise<void> {
    await this.stopLoad().finally(() => Promise.all(this.#created.map((bus) => bus.close())));
  }

  async #send(signal: AbortSignal): Promise<void> {
    while (!signal.aborted) {
      const senders = [...this.#running].filter(({ version }) => version.send !== undefined);
      const sends = Array.from({ length: KEYS }, async (_, key) => {
        const sender = senders[(this.#rounds + key) % senders.length];
        await sender?.version.send?.(sender.bus, { id: this.#rounds * KEYS + key, key: `key-${key}` }, this.ledger);
      });
      for (const result of await Promise.allSettled(sends))
        if (result.status === 'rejected') this.#sendErrors.push(result.reason);
      this.#rounds += 1;
      await sleep(ROUND_PAUSE_MS);
    }
  }
}
