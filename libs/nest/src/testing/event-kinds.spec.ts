import 'reflect-metadata';
import { afterEach, expect, it } from '@jest/globals';
import { Injectable, type Provider, UsePipes, ValidationPipe } from '@nestjs/common';
import { Test, type TestingModule } from '@nestjs/testing';
import { busInternals } from '@trunkline/bus/internal';
import { memory } from '@trunkline/engine-memory';
import { silentLogger } from '@trunkline/kernel';
import { nodeClock, nodeRandom } from '@trunkline/platform';
import { until } from '@trunkline/test-support';
import { Transform } from 'class-transformer';
import { IsInt } from 'class-validator';
import {
  Bus,
  Reject,
  Subscribe,
  TrunklineModule,
  type TrunklineModuleOptions,
  dto,
  json,
  text,
  topic,
} from '../index.js';
import { createTestBus } from './index.js';

class Price {
  @Transform(({ value }) => value * 100, { toClassOnly: true })
  @IsInt()
  amount!: number;
}

const Orders = topic('orders', json<unknown>(), { external: true });
const Placed = Orders.eventKind('placed', dto(Price));
const Paid = Orders.eventKind('paid', dto(Price));
const Cancelled = Orders.eventKind('cancelled', text());

@Injectable()
class Shop {
  readonly cents: number[] = [];

  @Subscribe([Placed, Paid])
  @UsePipes(new ValidationPipe({ transform: true }))
  onPrice({ amount }: Price) {
    this.cents.push(amount);
  }

  @Subscribe(Cancelled)
  onCancelled(reason: string) {
    throw new Reject(reason);
  }
}

let app: TestingModule | undefined;
afterEach(async () => {
  await app?.close();
  app = undefined;
});

async function start(options: Partial<TrunklineModuleOptions> = {}, further: Provider[] = []) {
  const test = await createTestBus();
  const imports = [TrunklineModule.forRoot({ service: 'shop', engine: memory(), ...options })];
  const module = await test.override(Test.createTestingModule({ imports, providers: [Shop, ...further] })).compile();
  app = await module.init();
  return { test, bus: app.get(Bus), shop: app.get(Shop) };
}

it('creates an external topic, and records runs, sends and dead letters by kind', async () => {
  const { test, bus, shop } = await start({ handlers: { orders: { concurrency: 1 } } });
  const [all, paid] = [test.spy.on(Orders), test.spy.on(Paid)];
  await bus.publish(Placed, { amount: 1 }, { key: 'a' });
  await bus.publish(Paid, { amount: 2 }, { key: 'a' });
  await bus.publish(Cancelled, 'late', { key: 'a' });
  await bus.publish(Orders, 3, { key: 'a' });
  await test.idle();
  expect(shop.cents).toEqual([100, 200]);
  expect(all.calls.map(({ message }) => message.kind)).toEqual(['placed', 'paid', 'cancelled']);
  expect(paid.calls).toMatchObject([{ payload: { amount: 200 } }]);
  expect(test.sent(Orders)).toHaveLength(4);
  expect(test.sent(Cancelled)).toMatchObject([{ payload: 'late' }]);
  expect(await test.deadLetters(Cancelled)).toMatchObject([{ payload: 'late' }]);
  expect(await test.deadLetters(Orders)).toMatchObject([{ payload: 'late' }, { payload: 3 }]);
});

it("transforms the payload of a list's kind once when its topic is renamed", async () => {
  const engine = memory();
  await engine.start();
  await engine.ensure([{ channel: 'eu.orders' }]);
  const options = { service: 'shop', engine, logger: silentLogger, channelNames: { prefix: 'eu.' } };
  app = await Test.createTestingModule({ imports: [TrunklineModule.forRoot(options)], providers: [Shop] }).compile();
  await app.init();
  await app.get(Bus).publish(Paid, { amount: 2 });
  const { cents } = app.get(Shop);
  await until('the event', () => cents.length > 0);
  expect(cents).toEqual([200]);
});

it('names the groups of disabled handlers, so that earlier workers hold a new kind', async () => {
  const { bus } = await start({ handlers: false });
  const worker = new Bus({
    ...busInternals(bus).connection,
    service: bus.service,
    announcements: false,
    clock: nodeClock,
    random: nodeRandom,
  });
  const handle = worker.subscribe(Placed, () => {});
  await worker.start();
  await bus.publish(Cancelled, 'late');
  await bus.prepared.send([await bus.prepared.create(Paid, { amount: 2 })]);
  const isHeld = (kind: string): boolean => handle.health().notice?.includes(kind) === true;
  await until('both events are held', () => ['cancelled', 'paid'].every(isHeld)).finally(() => worker.close());
});

it('disables the handlers of a group only together', async () => {
  @Injectable()
  class Audit {
    @Subscribe([Orders, topic('refunds', json())])
    record() {}
  }
  const off = { enabled: false };
  await expect(start({ handlers: { 'orders cancelled': off } })).rejects.toThrow('together; use "orders"');
  await expect(start({ handlers: { 'orders,refunds': off } }, [Audit])).rejects.toThrow('Audit.record is disabled');
  const { bus } = await start({ handlers: { orders: off } });
  expect(bus.health().lanes).toEqual([]);
});
