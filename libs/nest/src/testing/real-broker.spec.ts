import 'reflect-metadata';
import { Injectable, Module } from '@nestjs/common';
import { Test, type TestingModule } from '@nestjs/testing';
import { afterAll, beforeAll, expect, it } from '@jest/globals';
import { busInternals } from '@trunkline/bus/internal';
import { KafkaClient, embedded } from '@trunkline/engine-embedded';
import { memory } from '@trunkline/engine-memory';
import { nodeClock, nodeRandom } from '@trunkline/platform';
import { Bus, type Message, Reject, Subscribe, TrunklineModule, Work, fixed, json, queue, topic } from '../index.js';
import { type TestBus, createTestBus } from './index.js';

const OrderPlaced = topic('orders.placed', json<number>());
const OrderPaid = topic('orders.paid', json<number>(), { partitions: 1 });
const SendEmail = queue('email.send', json<string>(), { retry: { attempts: 2, backoff: fixed(300) } });

@Injectable()
class Shop {
  constructor(private readonly bus: Bus) {}

  @Subscribe(OrderPlaced)
  async placed(id: number): Promise<void> {
    await this.bus.enqueue(SendEmail, `order ${id}`);
  }

  @Subscribe(OrderPaid, { transactional: true })
  async paid(id: number, message: Message): Promise<void> {
    await this.bus.enqueue(SendEmail, `receipt ${id}`, { cause: message });
    if (id === 2 && message.header('tl-redrives') === undefined) throw new Reject('refunded');
  }
}

@Injectable()
class Mailer {
  readonly sent: string[] = [];

  @Work(SendEmail)
  send(mail: string, { attempt }: Message): void {
    if (attempt === 1 && mail.endsWith('7')) throw new Error('busy');
    this.sent.push(mail);
  }
}

@Module({ imports: [TrunklineModule.forRoot({ service: 'shop', engine: memory() })], providers: [Shop] })
class ShopModule {}

@Module({ imports: [TrunklineModule.forRoot({ service: 'mailer', engine: memory() })], providers: [Mailer] })
class MailerModule {}

let bus: TestBus;
let apps: TestingModule[];
beforeAll(async () => {
  bus = await createTestBus({ engine: embedded({ memory: true }) });
  apps = await Promise.all(
    [ShopModule, MailerModule].map((service) =>
      bus.override(Test.createTestingModule({ imports: [service] })).compile(),
    ),
  );
  await Promise.all(apps.map((app) => app.init()));
});
afterAll(() => Promise.all(apps.map((app) => app.close())));

it('two services on one broker are idle once the last email is sent, including the one that was retried', async () => {
  const orders = Array.from({ length: 20 }, (_, id) => id);
  await Promise.all(orders.map((id) => apps[0]!.get(Bus).publish(OrderPlaced, id)));
  await bus.idle({ timeoutMs: 20_000 });
  expect(apps[1]!.get(Mailer).sent.toSorted()).toEqual(orders.map((id) => `order ${id}`).toSorted());
  expect(await bus.deadLetters(SendEmail)).toEqual([]);
});

it('they are idle once the committed sends of a transactional handler are handled, also after a redrive', async () => {
  const { sent } = apps[1]!.get(Mailer);
  sent.length = 0;
  await Promise.all([1, 2, 3].map((id) => apps[0]!.get(Bus).publish(OrderPaid, id)));
  await bus.idle({ timeoutMs: 20_000 });
  expect(sent.toSorted()).toEqual(['receipt 1', 'receipt 3']);
  await apps[0]!.get(Bus).deadLetters('orders.paid.shop').redrive();
  await bus.idle({ timeoutMs: 20_000 });
  expect(sent.slice(2)).toEqual(['receipt 2']);
});

it('exposes the native client of its engine', async () => {
  const { topics } = apps[0]!.get(Bus).native(KafkaClient).admin();
  expect(await topics.list()).toContainEqual(expect.objectContaining({ name: 'orders.placed' }));
});

it('has all capabilities of its engine', () => {
  // The job store, the routing and the permits are wrapped, so that the test can wait for workers and responders.
  const calls = expect.objectContaining({ connect: expect.any(Function), intercept: expect.any(Function) });
  const jobs = expect.objectContaining({ open: expect.any(Function), intercept: expect.any(Function) });
  const permits = { update: expect.any(Function) };
  expect(busInternals(apps[0]!.get(Bus)).connection.engine.capabilities).toEqual({
    ...bus.engine.capabilities,
    createsExternalChannels: true,
    jobs,
    calls,
    permits,
  });
});

it('keeps delayed jobs where the same engine keeps them outside a test', async () => {
  const Reminders = queue('reminders', json<string>());
  const topicsAfterDelay = async (sender: Bus): Promise<string[]> => {
    await sender.enqueue(Reminders, 'tomorrow', { delayMs: 86_400_000 });
    const channels = await busInternals(sender).connection.engine.capabilities.listChannels();
    return channels
      .map(({ channel }) => channel)
      .filter((name) => /^reminders|^trunkline\.delays/.test(name))
      .toSorted();
  };
  const plain = new Bus({ service: 'shop', engine: embedded({ memory: true }), clock: nodeClock, random: nodeRandom });
  try {
    await plain.start();
    expect(await topicsAfterDelay(apps[0]!.get(Bus))).toEqual(await topicsAfterDelay(plain));
  } finally {
    await plain.close();
  }
});

it('has no virtual time', () => {
  expect(() => bus.time).toThrow('[MISUSE] bus.time is unavailable, because the embedded engine uses real time');
});
