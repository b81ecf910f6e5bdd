import { afterEach, beforeEach, describe, expect, it } from '@jest/globals';
import { Bus, type BusEngine, TrunklineError, json, queue, text, topic, topicPattern } from '@trunkline/bus';
import { MemoryStore, memory } from '@trunkline/engine-memory';
import { nodeClock, nodeRandom } from '@trunkline/platform';
import { until } from '@trunkline/test-support';
import { EmbeddedFixture } from './embedded-fixture.js';

const [A, B, C] = [topic('shop.a', text()), topic('shop.b', text()), topic('shop.c', text())];
const Shop = topicPattern(/^shop\./g, text(), { refreshMs: 10 });
const ignore = (): void => {};

let engine: BusEngine;
let bus: Bus;
const lanes = (): string[] => bus.health().lanes.map(({ channel }) => channel);

beforeEach(() => {
  engine = memory({ store: new MemoryStore() });
  bus = new Bus({ service: 'audit', engine, clock: nodeClock, random: nodeRandom });
});
afterEach(() => bus.close());

describe('a list of topics', () => {
  it('is rejected as a whole if it is invalid', () => {
    bus.subscribe(B, ignore);
    expect(() => bus.subscribe([A, B], ignore)).toThrow('subscribe shop.b: registered twice');
    expect(() => bus.subscribe([A, A], ignore)).toThrow('shop.a is listed twice');
    expect(() => bus.subscribe([], ignore)).toThrow('the list of topics is empty');
    expect(() => bus.subscribe([A, queue('jobs', text()) as never], ignore)).toThrow('item 1 of the list is not');
    expect(lanes()).toEqual(['shop.b']);
  });

  it('is paused, resumed and closed through one handle', async () => {
    const handle = bus.subscribe([A, B], ignore);
    expect(bus.handler('subscribe shop.a,shop.b')).toBe(handle);
    await bus.start();
    handle.pause();
    expect(bus.health().lanes.map(({ state }) => state)).toEqual(['paused', 'paused']);
    await Promise.all([bus.publish(A, '1'), bus.publish(B, '2')]);
    handle.resume();
    await until('both messages', () => handle.health().handled === 2);
    await handle.close(0);
    expect([handle.health().state, lanes()]).toEqual(['closed', []]);
  });

  it.each([
    ['rate', { rate: { count: 1, perMs: 60_000 } }],
    ['global rate', { rate: { count: 1, perMs: 60_000, global: true } }],
    ['globalConcurrency', { globalConcurrency: 1 }],
  ])('shares its %s among its topics', async (_, options) => {
    const [limited, unlimited]: [string[], string[]] = [[], []];
    const blocked = new Promise<void>(ignore);
    bus.subscribe([A, B], (value) => (limited.push(value), blocked), options);
    bus.subscribe(C, (value) => void unlimited.push(value));
    await bus.start();
    await Promise.all([bus.publish(A, '1'), bus.publish(B, '2')]);
    await until('a run', () => limited.length > 0);
    for (let round = 1; round <= 5; round++) {
      await bus.publish(C, 'later');
      await until('a later message', () => unlimited.length === round);
    }
    expect(limited).toHaveLength(1);
  });
});

describe('a pattern', () => {
  it('is rejected at registration if it cannot work', () => {
    expect(() => topicPattern('shop.*' as never, text())).toThrow('expected a RegExp, got the string shop.*');
    expect(() => topicPattern(/a/, text(), { refreshMs: 0 })).toThrow('refreshMs must be an integer from 10');
    expect(() => bus.subscribe(/a/ as never, ignore)).toThrow('pass topicPattern(/a/, codec)');
    expect(() => bus.subscribe(Shop, ignore, { concurrency: 0 })).toThrow('concurrency must be an integer');
    bus.subscribe(Shop, ignore);
    expect(() => bus.subscribe(Shop, ignore)).toThrow('registered twice');
  });

  it('matches no internal channel', async () => {
    const suffixes = 'dead redriven inbox control replies schedule tl-delays tl-jobs tl-snapshots'.split(' ');
    const names = ['_schemas', 'acme-trunkline.pauses', 'trunkline.delays', ...suffixes.map((each) => `x.${each}`)];
    bus.declare([A, queue('jobs', text(), { priorities: true })]);
    await bus.start();
    await engine.ensure(names.map((channel) => ({ channel })));
    await bus.subscribe(topicPattern(/.*/, text()), ignore).ready();
    expect(lanes()).toEqual(['shop.a']);
  });

  it('leaves a topic to an exact handler or an earlier pattern of the same group', async () => {
    const seen: string[] = [];
    bus.subscribe(topicPattern(/\.[ab]$/, text(), { refreshMs: 1_000 }), (value) => void seen.push(`first ${value}`));
    bus.subscribe(Shop, (value) => void seen.push(`second ${value}`));
    bus.subscribe(A, (value) => void seen.push(`exact ${value}`));
    await bus.start();
    await Promise.all([bus.publish(A, 'a'), bus.publish(B, 'b'), bus.publish(C, 'c')]);
    await until('three messages', () => seen.length === 3);
    expect(seen.toSorted()).toEqual(['exact a', 'first b', 'second c']);
  });

  it('adds its topics to the contracts, pauses new ones with the others, and drops deleted ones', async () => {
    const handle = bus.subscribe(topicPattern(/^shop/, json<number>(), { refreshMs: 10 }), ignore);
    await bus.start();
    expect(handle.health()).toMatchObject({ state: 'running', notice: 'no topic matches' });
    handle.pause();
    await engine.ensure([{ channel: 'shop.a' }]);
    await until('a paused subscriber', () => bus.health().lanes[0]?.state === 'paused');
    expect(bus.contracts.map(({ name }) => name)).toEqual(['shop.a']);
    Object.assign(engine.capabilities, { listChannels: () => Promise.resolve([]) });
    await until('no subscriber', () => lanes().length === 0);
    expect(bus.health().status).toBe('up');
  });

  it('is down while too many topics match or they cannot be listed', async () => {
    bus.subscribe(topicPattern(/^shop/, text(), { refreshMs: 10, maxTopics: 1 }), ignore);
    await bus.start();
    const outage = new TrunklineError('ENGINE_UNAVAILABLE', 'outage');
    const { listChannels } = engine.capabilities;
    Object.assign(engine.capabilities, { listChannels: () => Promise.reject(outage) });
    await until('health is down', () => bus.health().status === 'down');
    expect(bus.health().reason).toMatch(/cannot list topics: .*outage/);
    Object.assign(engine.capabilities, { listChannels });
    await until('health is up', () => bus.health().status === 'up');
    await engine.ensure([{ channel: 'shop.a' }, { channel: 'shop.b' }]);
    await until(
      'the limit',
      () => bus.health().reason?.includes('shop.b is not consumed, because more than 1') === true,
    );
  });

  it('subscribes again to a new topic whose subscriber could not start', async () => {
    const seen: string[] = [];
    bus.subscribe(Shop, (value) => void seen.push(value));
    await bus.start();
    Object.assign(engine, { subscribe: () => Promise.reject(new TrunklineError('ENGINE_UNAVAILABLE', 'outage')) });
    await bus.publish(A, 'a');
    await until('health is down', () => bus.health().status === 'down');
    Reflect.deleteProperty(engine, 'subscribe');
    await until('the message', () => seen.length === 1 && bus.health().status === 'up');
  });
});

describe('a pattern on a broker', () => {
  it('lets a topic be deleted, reads it when it is created again, and is reported by the plan', async () => {
    const fixture = await EmbeddedFixture.start({ 'group.initial.rebalance.delay.ms': '0' });
    try {
      const [audit, seen] = [fixture.bus('audit'), [] as string[]];
      audit.subscribe(Shop, (value) => void seen.push(value));
      expect(audit.plan().warnings).toEqual([expect.stringContaining(`subscribe ${Shop.name} is not planned`)]);
      const recent = fixture.bus('recent');
      recent.subscribe(Shop, () => {}, { from: 'latest' });
      expect(recent.plan().warnings).toEqual([expect.stringMatching(/Write on \S*trunkline\.pauses/)]);
      await audit.start();
      for (const value of ['old', 'new']) {
        const sender = fixture.bus();
        await sender.start();
        await sender.publish(A, value, { key: 'k' });
        await until(value, () => seen.includes(value));
        (await fixture.admin.topics.delete([A.name])).check();
        await until('no subscriber', () => audit.health().lanes.length === 0 && audit.health().status === 'up');
      }
      expect(seen).toEqual(['old', 'new']);
    } finally {
      await fixture.close();
    }
  });
});

it('a closing subscriber does not wait to commit an event of a deleted topic', async () => {
  const fixture = await EmbeddedFixture.start();
  try {
    const bus = fixture.bus('audit');
    const handler = bus.subscribe(A, async () => void (await fixture.admin.topics.delete([A.name])).check());
    await bus.start();
    await bus.publish(A, 'last');
    await until('the event is handled', () => handler.health().handled === 1);
    void bus.close();
    await until('the bus has closed', () => bus.health().state === 'closed', 20_000);
  } finally {
    await fixture.close();
  }
});
