import { afterAll, afterEach, beforeAll } from '@jest/globals';
import { type BusEngine, type BusOptions, Bus, type Delivery, type OutgoingMessage } from '@trunkline/bus';
import type { Deliver, Subscription, SubscriptionOptions } from '@trunkline/bus/engine';
import { nodeClock, nodeRandom } from '@trunkline/platform';
import { HeldClock } from './clock.js';
import type { EngineFeatures } from './features.js';
import { until } from '../until.js';

/** The backend of the engines under test: a memory store, an embedded broker or a cluster. */
export interface EngineWorld {
  /** Creates another engine on the same backend, as another process would. It is not started. */
  engine(): BusEngine;
  /** Like `engine`, with the option `jobStore: false`. The tests of the job store need it. */
  engineWithoutJobStore?(): BusEngine;
  /** Restarts the backend. Omit it if closing all engines is enough. */
  restart?(): Promise<void>;
  close(): Promise<void>;
}

/** The engine that a suite tests. */
export interface EngineUnderTest {
  /** The expected capabilities. They select the tests, and one test checks that the engine reports them. */
  readonly features: EngineFeatures;
  /** New queues belong to the engine's job store, so `describeEngine` tests that too. */
  readonly hasJobStore?: boolean;
  /** It has `capabilities.calls`, so `describeEngine` tests that too. */
  readonly routesCalls?: boolean;
  /** Its workers cannot be transactional, so the tests of transactions use subscribers. */
  readonly transactsOnlyTopics?: boolean;
  /** Its brokers crash during the tests. */
  readonly crashes?: boolean;
  open(): Promise<EngineWorld>;
}

/** Conditions are normally met within milliseconds. Apache Kafka needs up to 13 s to fence a node that has crashed. */
export const WAIT_MS = 30_000;

/** Options for a caller that must not fail with `NO_RESPONDER`, even on an engine that detects that immediately. */
export const PATIENT = { limits: { responderAbsenceMs: 60_000 } };

/** Opening the backend may start a cluster of JVMs. */
const HOOK_MS = 300_000;

let names = 0;

/** Creates engines and buses on the suite's backend, and closes them after each test. */
export class Kit {
  readonly #stamp = `${Date.now().toString(36)}${Math.floor(Math.random() * 1e6).toString(36)}`;
  readonly #clocks: HeldClock[] = [];
  #world: EngineWorld | undefined;
  #opened: (() => Promise<void>)[] = [];

  constructor(readonly tested: EngineUnderTest) {
    beforeAll(async () => {
      this.#world = await tested.open();
    }, HOOK_MS);
    afterEach(async () => {
      const opened = this.#opened;
      this.#opened = [];
      const clocks = this.#clocks.splice(0);
      for (const clock of clocks) clock.run(); // Closing has deadlines.
      try {
        await Promise.all(opened.map((close) => close()));
      } finally {
        for (const clock of clocks) clock.hold();
      }
    }, HOOK_MS);
    afterAll(async () => {
      await this.#world?.close();
    }, HOOK_MS);
  }

  get world(): EngineWorld {
    if (this.#world === undefined) throw new Error('the backend is not open');
    return this.#world;
  }

  /** Options for a call that must get its reply. Without them, a router's crash can fail it with `RESPONDER_LOST`. */
  get callOptions(): { readonly redeliver?: boolean } {
    return this.tested.crashes === true ? { redeliver: true } : {};
  }

  /** A name that no other test has. */
  name(what: string): string {
    return `${what}-${this.#stamp}-${++names}`;
  }

  /** Creates and starts an engine, which is closed after the test. */
  async engine(engine: BusEngine = this.world.engine()): Promise<BusEngine> {
    await engine.start();
    this.#opened.push(() => engine.close());
    return engine;
  }

  /** Creates a channel with a unique name. */
  async channel(engine: BusEngine, partitions = 4): Promise<string> {
    const channel = this.name('channel');
    await engine.ensure([{ channel, partitions }]);
    return channel;
  }

  /** Creates a stopped clock for this test's buses. */
  clock(): HeldClock {
    const clock = new HeldClock();
    this.#clocks.push(clock);
    return clock;
  }

  /** Creates a bus with its own engine. It is not started, and is closed after the test. */
  bus(service: string, options: Partial<BusOptions> = {}): Bus {
    const bus = new Bus({ service, engine: this.world.engine(), clock: nodeClock, random: nodeRandom, ...options });
    this.#opened.push(() => bus.close());
    return bus;
  }

  /** Closes all engines and buses, and restarts the backend. */
  async restart(): Promise<void> {
    const opened = this.#opened;
    this.#opened = [];
    await Promise.all(opened.map((close) => close()));
    await this.world.restart?.();
  }
}

/** Subscribes in a group, with common defaults. */
export function subscribe(
  engine: BusEngine,
  channel: string,
  group: string,
  deliver: Deliver,
  options: Partial<SubscriptionOptions> = {},
): Promise<Subscription> {
  const mode = { kind: 'group', group } as const;
  return engine.subscribe(
    { channels: [channel], mode, order: 'key', concurrency: 8, from: 'earliest', ...options },
    deliver,
  );
}

/** A message with a string value. */
export function message(
  channel: string,
  value: string,
  rest: Partial<OutgoingMessage> & { keyText?: string } = {},
): OutgoingMessage {
  const { keyText, ...others } = rest;
  return {
    channel,
    value: bytesOf(value),
    headers: new Map(),
    ...(keyText !== undefined && { key: bytesOf(keyText) }),
    ...others,
  };
}

export function bytesOf(text: string): Uint8Array {
  return new TextEncoder().encode(text);
}

export function textOf(bytes: Uint8Array | null | undefined): string | undefined {
  return bytes === null || bytes === undefined ? undefined : new TextDecoder().decode(bytes);
}

export function valueOf(delivery: Delivery): string | undefined {
  return textOf(delivery.value);
}

/** Waits until `seen` has at least `count` items, and returns it. */
export async function atLeast<T>(count: number, seen: readonly T[], what = 'messages'): Promise<readonly T[]> {
  await until(`${count} ${what}`, () => seen.length >= count, WAIT_MS);
  return seen;
}

/** Blocks a handler until the test opens it. */
export class Gate {
  #open: () => void = () => {};
  readonly passed = new Promise<void>((resolve) => (this.#open = resolve));

  open(): void {
    this.#open();
  }
}

/** Waits for some event-loop ticks, to simulate a handler that takes a moment. */
export async function ticks(count: number): Promise<void> {
  for (let turn = 0; turn < count; turn++) await new Promise((resolve) => setImmediate(resolve));
}

/** Returns the reason for which a promise rejects. */
export async function rejection(promise: Promise<unknown>): Promise<unknown> {
  try {
    await promise;
  } catch (reason) {
    return reason;
  }
  throw new Error('the promise did not reject');
}
