import { Bus, fixed, json, topic } from '@trunkline/bus';
import { MemoryEngine, MemoryStore } from '@trunkline/engine-memory';
import { type Clock, silentLogger, sleep } from '@trunkline/kernel';
import { SeededRandom } from '@trunkline/platform';
import { type EventOptions, KINDS, type Kind, type Program, type Release, type ServiceName } from './program.js';

/** A blocked event outlasts nearly every program without becoming a dead letter. */
const RETRY = { attempts: 100, backoff: fixed(10_000) };
const DRAIN_MS = 10_000;

export interface PublishedEvent extends EventOptions {
  readonly number: number;
  readonly atMs: number;
  /** A service is listed once for each run that has succeeded there. */
  readonly handledBy: ServiceName[];
}

interface Instance {
  readonly name: string;
  readonly bus: Bus;
  readonly release: Release;
  readonly contracts: Contracts;
}

type Contracts = ReturnType<typeof contractsOf>;

function contractsOf(kinds: readonly Kind[], partitions: number) {
  const Orders = topic('orders', json<number>(), { partitions });
  return new Map(kinds.map((kind) => [kind, Orders.eventKind(kind, json<number>())]));
}

/** The server and the processes of one program. It uses the public API, and records what the handlers do. */
export class EventSystem {
  readonly clock: Clock;
  readonly events: PublishedEvent[] = [];
  readonly trace: string[] = [];
  /** Oldest first. */
  readonly instances: Record<ServiceName, Instance[]> = { shop: [], billing: [] };
  readonly blockedKeys: Record<ServiceName, Set<string>> = { shop: new Set(), billing: new Set() };
  /** The process of the operator, and of the third program that publishes. */
  readonly operator: Bus;
  /** The number of messages that were written, except the regular reports of the processes. */
  writes = 0;
  /** How far the wall clock is ahead of the timers. */
  jumpedMs = 0;
  readonly #store = new MemoryStore();
  readonly #buses: Bus[] = [];
  readonly #allContracts: Contracts;

  constructor(
    readonly program: Program,
    timers: Clock,
  ) {
    this.clock = {
      nowMs: () => timers.nowMs() + this.jumpedMs,
      monotonicMs: () => timers.monotonicMs(),
      after: (delayMs, run) => timers.after(delayMs, run),
    };
    this.#allContracts = contractsOf(KINDS, program.partitions);
    this.operator = this.#createBus('storefront');
  }

  record(text: string): void {
    this.trace.push(`${new Date(this.clock.nowMs()).toISOString().slice(8, -1)} ${text}`);
  }

  async sleep(ms: number): Promise<void> {
    if (ms > 0) await sleep(this.clock, ms);
  }

  async start(service: ServiceName, release: Release): Promise<void> {
    const name = `${service}-${this.#buses.length}`;
    const [bus, contracts] = [this.#createBus(service), contractsOf(release.kinds, this.program.partitions)];
    const options = { retry: RETRY, ...(release.from !== null && { from: release.from }) };
    for (const contract of contracts.values())
      bus.subscribe(contract, (number) => this.#handle(service, name, this.events[number]!), options);
    this.record(`${name} starts with ${JSON.stringify(release)}`);
    await bus.start();
    this.instances[service].push({ name, bus, release, contracts });
  }

  async stopOldest(service: ServiceName): Promise<void> {
    const { name, bus } = this.instances[service].shift()!;
    await bus.drain(DRAIN_MS);
    this.record(`${name} has stopped`);
  }

  async publish(by: ServiceName | null, options: EventOptions): Promise<void> {
    const { kind, key } = options;
    const instance = by === null ? undefined : this.instances[by].find(({ contracts }) => contracts.has(kind));
    const number = this.events.length;
    this.events.push({ ...options, number, atMs: this.clock.nowMs(), handledBy: [] });
    this.record(`${instance?.name ?? 'storefront'} publishes event ${number}: ${kind} of ${key}`);
    const { bus, contracts } = instance ?? { bus: this.operator, contracts: this.#allContracts };
    await bus.publish(contracts.get(kind)!, number, { key });
  }

  async close(): Promise<void> {
    await Promise.all(this.#buses.map((bus) => bus.close()));
  }

  async #handle(service: ServiceName, instance: string, event: PublishedEvent): Promise<void> {
    if (this.blockedKeys[service].has(event.key)) throw new Error(`the key ${event.key} is blocked`);
    await this.sleep(event.runMs);
    event.handledBy.push(service);
    this.record(`${instance} has handled event ${event.number}`);
  }

  #createBus(service: string): Bus {
    const { clock, program } = this;
    const engine = new MemoryEngine({ store: this.#store, clock });
    const store = engine.publish.bind(engine);
    engine.publish = async (messages): Promise<void> => {
      this.writes += messages.filter(({ channel }) => !/announcements|tl-kinds/.test(channel)).length;
      await this.sleep(program.latencyMs);
      await store(messages);
      await this.sleep(program.latencyMs);
    };
    const random = new SeededRandom(this.#buses.length + 1);
    const bus = new Bus({ service, engine, clock, random, logger: silentLogger, announcements: program.announcements });
    this.#buses.push(bus);
    return bus;
  }
}
