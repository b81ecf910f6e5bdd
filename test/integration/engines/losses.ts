import { afterEach, beforeEach, expect, it, jest } from '@jest/globals';
import { Bus, type RegisteredHandler, Reject, type SubscribeOptions, type Topic, json, topic } from '@trunkline/bus';
import type { BusEngine, EngineAdmin } from '@trunkline/bus/engine';
import type { Clock } from '@trunkline/kernel';
import { nodeClock, nodeRandom } from '@trunkline/platform';
import { RecordingLogger, until } from '@trunkline/test-support';

export const DAY_MS = 86_400_000;
export const WAIT_MS = 30_000;
const CHECK_INTERVAL_MS = 300_000;

/** What retention and operators do to the only partition of a channel. */
export interface LossServer {
  /** `retentionMs` is stated in the engine's options. */
  engine(retentionMs?: number): BusEngine;
  deleteBefore(channel: string, offset: number): Promise<void>;
  seek(channel: string, group: string, offset: number): Promise<void>;
  retentionOf(channel: string): Promise<number>;
  setRetention(channel: string, retentionMs: number): Promise<void>;
}

export interface Service {
  readonly bus: Bus;
  readonly handler: RegisteredHandler;
  readonly seen: number[];
  /** Resolves once it has run a complete check for expired dead letters. */
  checked(): Promise<unknown>;
}

/** Gives each test a topic of its own. Its subscribers dead-letter negative events. */
export class LossFixture {
  orders!: Topic<number>;
  operator!: Bus;
  logger = new RecordingLogger();
  readonly #buses: Bus[] = [];
  #tests = 0;

  constructor(readonly server: LossServer) {
    beforeEach(async () => {
      this.orders = topic(`orders${++this.#tests}`, json<number>(), { partitions: 1 });
      this.logger = new RecordingLogger();
      this.operator = this.#bus(server.engine(), nodeClock);
      await this.operator.start();
    });
    afterEach(() => Promise.all(this.#buses.splice(0).map((bus) => bus.close())));
  }

  get group(): string {
    return `${this.orders.name}.billing`;
  }

  /** The losses that were logged. */
  get reports(): string[] {
    return this.logger
      .messages('error')
      .flatMap((line) => /missed .*? messages?|\d+ dead letters? expired/.exec(line) ?? []);
  }

  async publish(...events: readonly number[]): Promise<void> {
    for (const event of events) await this.operator.publish(this.orders, event, { key: 'ada' });
  }

  async start(options: SubscribeOptions = {}, engine = this.server.engine(), laterMs = 0): Promise<Service> {
    // Every check starts by looking up the offsets of the dead letters.
    const lookups = jest.spyOn(engine.capabilities.admin as Required<EngineAdmin>, 'offsetRanges').mock.calls;
    const checks = (): number => lookups.filter(([channel]) => channel.endsWith('.dead')).length;
    const after: Clock['after'] = (delayMs, run) => nodeClock.after(delayMs === CHECK_INTERVAL_MS ? 50 : delayMs, run);
    const bus = this.#bus(engine, { ...nodeClock, after, nowMs: () => Date.now() + laterMs });
    const seen: number[] = [];
    const handle = (event: number): void => {
      if (event < 0) throw new Reject('negative');
      seen.push(event);
    };
    const handler = bus.subscribe(this.orders, handle, options);
    await bus.start();
    const checked = (before = checks()): Promise<unknown> => until('a check', () => checks() >= before + 2, WAIT_MS);
    return { bus, handler, seen, checked };
  }

  /** Runs a subscriber until it has handled the events, of which the last must succeed. */
  async handle(events: readonly number[], options?: SubscribeOptions): Promise<Service> {
    const service = await this.start(options);
    await this.publish(...events);
    await until('the last event', () => service.seen.includes(events.at(-1)!), WAIT_MS);
    await service.bus.drain(WAIT_MS);
    return service;
  }

  #bus(engine: BusEngine, clock: Clock): Bus {
    const ports = { engine, clock, random: nodeRandom, logger: this.logger };
    const bus = new Bus({ service: 'billing', announcements: false, ...ports });
    this.#buses.push(bus);
    return bus;
  }
}

export function testMissedEvents(fixture: LossFixture): void {
  const { server } = fixture;

  it.each([3, 4])('reports once that %i of 4 unread events were deleted, and stays healthy', async (count) => {
    await fixture.handle([0]);
    await fixture.publish(1, 2, 3, 4);
    await server.deleteBefore(fixture.orders.name, 1 + count);
    const { bus, seen } = await fixture.start();
    await until('the report', () => fixture.reports.length > 0 && seen.length === 4 - count, WAIT_MS);
    expect(bus.health()).toMatchObject({
      status: 'up',
      lanes: [{ missed: count, notice: `missed ${count} messages` }],
    });
    await bus.drain(WAIT_MS);
    expect((await fixture.handle([5])).seen).toEqual([5]);
    expect(fixture.reports).toEqual([`missed ${count} messages`]);
  });

  it.each([false, true])(
    'handles or reports every event of a running subscriber (broadcast: %s)',
    async (broadcast) => {
      const { bus, seen, handler } = await fixture.start({ broadcast });
      handler.pause();
      // More than a paused subscriber reads ahead.
      for (let first = 0; first < 5_000; first += 500)
        await Promise.all(Array.from({ length: 500 }, (_, at) => fixture.publish(first + at)));
      await server.deleteBefore(fixture.orders.name, 4_999);
      handler.resume();
      await until('the last event', () => seen.includes(4_999), WAIT_MS);
      expect(bus.health().lanes[0]!.missed).toBe(5_000 - seen.length);
    },
  );

  it('reports nothing for a new group, or for events that an operator has skipped', async () => {
    await fixture.publish(0, 1);
    await server.deleteBefore(fixture.orders.name, 1);
    expect((await fixture.handle([2], { from: 'earliest' })).seen).toEqual([1, 2]);
    await fixture.publish(3, 4);
    await server.seek(fixture.orders.name, fixture.group, 5);
    await server.deleteBefore(fixture.orders.name, 5);
    expect((await fixture.handle([5])).seen).toEqual([5]);
    expect(fixture.reports).toEqual([]);
  });
}

export function testExpiredLetters(fixture: LossFixture): void {
  const { server } = fixture;

  it('counts each dead letter that expires while open once, across downtime, instances and restarts', async () => {
    const { group, operator } = fixture;
    await fixture.handle([-1, -2, -3, -4, -5, 0]);
    for (const offset of [3, 1]) await operator.deadLetters(group).discard(offset);
    await server.deleteBefore(`${group}.dead`, 3);
    const instances = await Promise.all([fixture.start(), fixture.start()]);
    await Promise.all(instances.map((each) => each.checked()));
    expect(instances.flatMap(({ bus }) => bus.health().lanes[0]!.expiredDeadLetters ?? [])).toEqual([2]);
    await Promise.all(instances.map(({ bus }) => bus.drain(WAIT_MS)));

    const next = await fixture.start();
    await next.checked();
    await server.deleteBefore(`${group}.dead`, 5);
    await next.checked();
    expect(next.bus.health()).toMatchObject({ status: 'up', lanes: [{ notice: '1 dead letter expired while open' }] });
    expect(fixture.reports).toEqual(['2 dead letters expired', '1 dead letter expired']);
  });

  it.each([
    { stated: undefined, existing: undefined, expected: 366 },
    { stated: undefined, existing: 7, expected: 366 },
    { stated: undefined, existing: 3, expected: 3 },
    { stated: undefined, existing: 30, expected: 30 },
    { stated: 3, existing: undefined, expected: 3 },
    { stated: 3, existing: 7, expected: 7 },
    { stated: 7, existing: 7, expected: 7 },
    { stated: 30, existing: 7, expected: 30 },
  ])(
    'keeps dead letters for $expected days (stated: $stated, existing: $existing)',
    async ({ stated, existing, expected }) => {
      const [letters, markers] = [`${fixture.group}.dead`, `${fixture.group}.redriven`];
      if (existing !== undefined) {
        await fixture.handle([-1, 0]);
        await fixture.operator.deadLetters(fixture.group).discard(0);
        await server.setRetention(letters, existing * DAY_MS);
        await server.setRetention(markers, 44 * DAY_MS);
      }
      await (await fixture.start({}, server.engine(stated && stated * DAY_MS))).checked();
      expect(await server.retentionOf(letters)).toBe(expected * DAY_MS);
      if (existing !== undefined) expect(await server.retentionOf(markers)).toBeGreaterThan((expected + 30) * DAY_MS);
      expect(fixture.logger.messages('warn')).toEqual([]);
    },
  );

  it('leaves the retention to the handlers when a tool opens the dead letters', async () => {
    await fixture.handle([-1, 0]);
    await server.setRetention(`${fixture.group}.dead`, 7 * DAY_MS);
    await fixture.operator.deadLetters(fixture.group).discard(0);
    expect(await server.retentionOf(`${fixture.group}.dead`)).toBe(7 * DAY_MS);
  });

  it('keeps markers longer than their letters, also in an older channel and after a raised retention', async () => {
    const [letters, markers] = [`${fixture.group}.dead`, `${fixture.group}.redriven`];
    await fixture.handle([-1, 0]);
    await fixture.operator.deadLetters(fixture.group).discard(0);
    const retentionMs = await server.retentionOf(markers);
    expect(retentionMs).toBeGreaterThan((366 + 30) * DAY_MS);
    await server.setRetention(markers, 7 * DAY_MS);
    const service = await fixture.start();
    await until('the retention is restored', async () => (await server.retentionOf(markers)) === retentionMs, WAIT_MS);
    await server.setRetention(letters, 900 * DAY_MS);
    await until('the retention is raised', async () => (await server.retentionOf(markers)) > 930 * DAY_MS, WAIT_MS);
    await server.setRetention(letters, DAY_MS);
    await service.checked();
    expect(await server.retentionOf(markers)).toBeGreaterThan(930 * DAY_MS);
  });
}
