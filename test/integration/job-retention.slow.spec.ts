import { expect, it } from '@jest/globals';
import { Bus, queue, text, topic } from '@trunkline/bus';
import { embedded } from '@trunkline/engine-embedded';
import { KafkaClient } from '@trunkline/engine-kafka';
import { silentLogger } from '@trunkline/kernel';
import { nodeClock, nodeRandom } from '@trunkline/platform';

const HOUR_MS = 3_600_000;
const WEEK_MS = 168 * HOUR_MS;

it("log-based queues retain jobs for at least a week, whatever the broker's default retention is", async () => {
  const engine = embedded({ memory: true, client: { jobStore: false }, set: { 'log.retention.ms': String(HOUR_MS) } });
  const bus = new Bus({ service: 'shop', engine, clock: nodeClock, random: nodeRandom });
  try {
    await bus.start();
    await bus.publish(topic('placed', text()), 'an event');
    await bus.enqueue(queue('mail', text(), { priorities: true }), 'a job');
    await bus.enqueue(queue('mail.brief', text(), { retentionMs: HOUR_MS }), 'a job');
    await bus.enqueue(queue('mail.long', text(), { retentionMs: 2 * WEEK_MS }), 'a job');

    const names = ['placed', 'mail', 'mail.high', 'mail.brief', 'mail.long'];
    const topics = names.map((name) => ({ type: 'topic', name }) as const);
    const { configs } = bus.native(KafkaClient).admin();
    const described = await configs.describe(topics, { names: ['retention.ms'] });
    const retentions = topics.map((each) => [each.name, Number(described.value(each).get('retention.ms')?.value)]);
    expect(Object.fromEntries(retentions)).toEqual({
      placed: HOUR_MS,
      mail: WEEK_MS,
      'mail.high': WEEK_MS,
      'mail.brief': WEEK_MS,
      'mail.long': 2 * WEEK_MS,
    });
  } finally {
    await bus.close();
  }
});

it("log-based queues do not keep the broker's default size limit, and warn about one of their own", async () => {
  const warnings: string[] = [];
  const logger = { ...silentLogger, warn: (message: string) => void warnings.push(message) };
  const engine = embedded({ memory: true, client: { jobStore: false }, set: { 'log.retention.bytes': '1048576' } });
  const bus = new Bus({ service: 'shop', engine, clock: nodeClock, random: nodeRandom, logger });
  try {
    await bus.start();
    const admin = bus.native(KafkaClient).admin();
    const existing = [{ name: 'inherited' }, { name: 'limited', configs: { 'retention.bytes': '2097152' } }];
    (await admin.topics.create(existing)).check();
    await bus.publish(topic('placed', text()), 'an event');
    for (const name of ['mail', 'inherited', 'limited']) await bus.enqueue(queue(name, text()), 'a job');
    await bus.enqueue(queue('mail', text()), 'a job', { delayMs: HOUR_MS });

    const names = ['placed', 'mail', 'mail.tl-delays', 'inherited', 'limited'];
    const topics = names.map((name) => ({ type: 'topic', name }) as const);
    const described = await admin.configs.describe(topics, { names: ['retention.bytes'] });
    const limits = topics.map((each) => [each.name, Number(described.value(each).get('retention.bytes')?.value)]);
    expect(Object.fromEntries(limits)).toEqual({
      placed: 1_048_576,
      mail: -1,
      'mail.tl-delays': -1,
      inherited: -1,
      limited: 2_097_152,
    });
    expect(warnings).toEqual([expect.stringContaining('topic limited has retention.bytes=2097152')]);
  } finally {
    await bus.close();
  }
});

it("dead letters do not keep the broker's default size limit", async () => {
  const warnings: string[] = [];
  const logger = { ...silentLogger, warn: (message: string) => void warnings.push(message) };
  const engine = embedded({ memory: true, set: { 'log.retention.bytes': '1048576', 'log.retention.hours': '24' } });
  const bus = new Bus({ service: 'shop', engine, clock: nodeClock, random: nodeRandom, logger });
  try {
    await bus.start();
    const admin = bus.native(KafkaClient).admin();
    const limited = { name: 'limited.workers.dead', configs: { 'retention.bytes': '2097152' } };
    (await admin.topics.create([{ name: 'inherited.workers.dead' }, limited])).check();
    for (const name of ['mail', 'inherited', 'limited']) await bus.work(queue(name, text()), () => {}).ready();
    await bus.subscribe(topic('placed', text()), () => {}).ready();

    const names = ['mail.workers.dead', 'inherited.workers.dead', 'limited.workers.dead', 'placed.shop.dead'];
    const topics = names.map((name) => ({ type: 'topic', name }) as const);
    const described = await admin.configs.describe(topics, { names: ['retention.bytes'] });
    const limits = topics.map((each) => [each.name, Number(described.value(each).get('retention.bytes')?.value)]);
    expect(Object.fromEntries(limits)).toEqual({
      'mail.workers.dead': -1,
      'inherited.workers.dead': -1,
      'limited.workers.dead': 2_097_152,
      'placed.shop.dead': -1,
    });
    expect(warnings).toEqual([expect.stringContaining('topic limited.workers.dead has retention.bytes=2097152')]);
  } finally {
    await bus.close();
  }
});
