import { afterEach, beforeEach, describe, expect, it, jest } from '@jest/globals';
import { json, topic } from '@trunkline/bus';
import { KafkaError } from '@trunkline/kafka-client';
import { EmbeddedFixture } from './embedded-fixture.js';

const DAY_MS = 86_400_000;
const Ledger = topic('ledger', json<number>(), { partitions: 3, retentionMs: 35 * DAY_MS });

let fixture: EmbeddedFixture;
beforeEach(async () => {
  fixture = await EmbeddedFixture.start();
});
afterEach(async () => {
  jest.restoreAllMocks();
  await fixture.close();
});

async function configOf(name: string, config: string) {
  const resource = { type: 'topic', name } as const;
  return (await fixture.admin.configs.describe([resource])).value(resource).get(config)?.value;
}

async function started(service: string, options = {}) {
  const bus = fixture.bus(service, options);
  await bus.start();
  return bus;
}

describe('a relay without the contract', () => {
  it('creates a compacted topic on which its subscriber starts', async () => {
    const Prices = topic('prices', json<number>(), { partitions: 3, compact: true });
    const prepared = await fixture.bus('writer').prepared.create(Prices, 1, { key: 'tea' });
    expect(await (await started('relay')).prepared.send([prepared])).toEqual([undefined]);
    const subscriber = fixture.bus('shop');
    const received = new Promise<string[]>((resolve) => {
      subscriber.subscribe(Prices, (_, { headers }) => resolve([...headers.keys()]), { from: 'earliest' });
    });
    await subscriber.start();
    expect(await received).not.toContain('tl-topic');
    expect(fixture.logged).toEqual([]);
  });

  it("raises an existing topic's retention to that of the event's contract", async () => {
    (await fixture.admin.topics.create([{ name: 'ledger', partitions: 3 }])).check();
    const prepared = await fixture.bus('writer').prepared.create(Ledger.eventKind('booked', json<number>()), 1);
    expect(await (await started('relay')).prepared.send([prepared])).toEqual([undefined]);
    expect(await configOf('ledger', 'retention.ms')).toBe(String(35 * DAY_MS));
  });
});

it('a stated retention is not required of a compacted topic, which no retention applies to', async () => {
  const configs = { 'cleanup.policy': 'compact' };
  (await fixture.admin.topics.create([{ name: 'ledger', partitions: 3, configs }])).check();
  await (await started('shop', { createTopics: false })).publish(Ledger, 1, { key: 'rent' });
  expect(fixture.logged).toEqual([]);
});

it('a stated retention is raised even if the brokers did not respond to the first check', async () => {
  (await fixture.admin.topics.create([{ name: 'ledger', partitions: 3 }])).check();
  const bus = await started('shop');
  const timeout = new KafkaError('REQUEST_TIMED_OUT', 'no response');
  const unanswered = { get: () => ({ ok: false, error: timeout }) };
  jest.spyOn(Object.getPrototypeOf(fixture.admin.configs), 'describe').mockResolvedValueOnce(unanswered);
  await bus.publish(Ledger, 1);
  expect(await configOf('ledger', 'retention.ms')).toBe(String(35 * DAY_MS));
});

describe('a process that may not change a topic', () => {
  beforeEach(async () => {
    (await fixture.admin.topics.create([{ name: 'ledger', partitions: 3 }])).check();
  });

  it.each([1, 7])('warns that unhandled events outlast its stated %d day(s)', async (days) => {
    const Brief = topic('ledger', json<number>(), { retentionMs: days * DAY_MS });
    await (await started('shop', { createTopics: false })).publish(Brief, 1);
    expect(fixture.logged).toEqual([
      expect.stringMatching(`unhandled events for up to 366 days.* --set retention.ms=${days * DAY_MS}`),
    ]);
  });

  it('names both remedies for a retention that is too short', async () => {
    const sent = (await started('shop', { createTopics: false })).publish(Ledger, 1);
    await expect(sent).rejects.toThrow(/cannot be raised.*lower the contract's retentionMs, or run: .*=3024000000$/);
  });
});
