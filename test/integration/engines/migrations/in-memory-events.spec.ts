// Checks docs/migrating/event-emitter.md and cqrs.md with the real packages. The killed applications use the build.
import 'reflect-metadata';
import { fork } from 'node:child_process';
import { once } from 'node:events';
import { mkdtempSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { afterEach, beforeEach, describe, expect, it } from '@jest/globals';
import type { Provider } from '@nestjs/common';
import { AggregateRoot, CommandHandler, CqrsModule, EventPublisher, EventsHandler } from '@nestjs/cqrs';
import { EventEmitterModule } from '@nestjs/event-emitter';
import { Test, type TestingModule } from '@nestjs/testing';
import { until } from '@trunkline/test-support';
import { Bus, Subscribe, TrunklineModule } from 'trunkline';
import { embedded } from 'trunkline/embedded';
import * as cqrs from '../../../examples/from-cqrs.js';
import * as emitter from '../../../examples/from-event-emitter.js';
import { Mailer } from '../../../examples/mailer.js';
import { samplesOf } from '../../../examples/page-samples.js';

const WAIT_MS = 60_000;
/** All orders have one key, so a later one is handled after an earlier one. */
const orderOf = (email: string) => ({ id: '1', email });

let dir: string;
let running: TestingModule | undefined;
beforeEach(() => void (dir = mkdtempSync(join(tmpdir(), 'trunkline-events-'))));
afterEach(async () => {
  await running?.close();
  running = undefined;
  rmSync(dir, { recursive: true, force: true });
});

describe.each([
  ['event-emitter', 'Make one listener durable'],
  ['cqrs', 'Make one handler durable'],
])('a process with %s is killed while it sends a receipt', (library, heading) => {
  const [before, after] = samplesOf(`docs/migrating/${library}.md`, heading) as [string, string];

  /** Kills the application when both listeners have received its order, and returns what they did. */
  async function run(sample: string, email: string, { hangs = false } = {}) {
    const settings = JSON.stringify({ library, sample, dir, order: orderOf(email), hangs });
    const child = fork('test/integration/engines/migrations/in-memory-events-app.mjs', [settings]);
    const exited = once(child, 'exit');
    const lines: string[] = [];
    child.on('message', (line: string) => lines.push(line));
    try {
      await until('both listeners run', () => lines.filter((line) => line.endsWith(email)).length >= 2, WAIT_MS);
    } finally {
      child.kill('SIGKILL');
      await exited;
    }
    return lines.toSorted();
  }

  it('before the change, the receipt is lost', async () => {
    expect(await run(before, 'ada', { hangs: true })).toEqual(['counted ada', 'sending ada']);
    expect(await run(before, 'bob')).toEqual(['counted bob', 'sent bob']);
  });

  it('after the change, the next process sends it, and the other listener does not run again', async () => {
    expect(await run(after, 'ada', { hangs: true })).toEqual(['counted ada', 'sending ada']);
    expect(await run(after, 'bob')).toEqual(['counted bob', 'sent ada', 'sent bob']);
  });
});

async function deploy(...providers: Provider[]) {
  await running?.close();
  const trunkline = TrunklineModule.forRoot({ service: 'shop', engine: embedded({ dataDir: dir }) });
  const imports = [trunkline, EventEmitterModule.forRoot(), CqrsModule.forRoot()];
  running = await Test.createTestingModule({ imports, providers: [Mailer, ...providers] }).compile();
  return await running.init();
}

it('a second listener receives only the events after its deploy', async () => {
  const first = await deploy(emitter.Orders, emitter.Receipts);
  await first.get(emitter.Orders).place(orderOf('ada@example.com'));
  await until('the receipt is sent', () => first.get(Mailer).sent.length > 0, WAIT_MS);
  const second = await deploy(emitter.Orders, emitter.Receipts, emitter.Surveys);
  await second.get(emitter.Orders).place(orderOf('bob@example.com'));
  const { sent } = second.get(Mailer);
  await until('two mails are sent', () => sent.length >= 2, WAIT_MS);
  const mails = sent.map(({ subject, to }) => `${subject} ${to}`);
  expect(mails.toSorted()).toEqual(['Receipt bob@example.com', 'Survey bob@example.com']);
});

it('the codec restores a class and its date', async () => {
  const received: emitter.Shipment[] = [];
  class Tracking {
    @Subscribe(emitter.OrderShipped)
    track(shipment: emitter.Shipment) {
      received.push(shipment);
    }
  }
  const shipment = Object.assign(new emitter.Shipment(), { id: '1', shippedAt: new Date(1_000) });
  await (await deploy(Tracking)).get(Bus).publish(emitter.OrderShipped, shipment);
  await until('the event arrives', () => received.length > 0, WAIT_MS);
  expect(received).toStrictEqual([shipment]);
});

it("an aggregate's event reaches both buses, and only the failed command of a former saga is retried", async () => {
  const attempts: string[] = [];
  const counted: string[] = [];
  @CommandHandler(cqrs.ShipOrder)
  class Warehouse {
    async execute({ id }: cqrs.ShipOrder) {
      if (attempts.push(id) === 1) throw new Error('the warehouse is unavailable');
    }
  }
  @EventsHandler(cqrs.OrderPlacedEvent)
  class Counter {
    handle({ id }: cqrs.OrderPlacedEvent) {
      counted.push(id);
    }
  }
  class Order extends AggregateRoot {}
  const app = await deploy(cqrs.Receipts, cqrs.Shipping, Warehouse, Counter);
  const order = app.get(EventPublisher).mergeObjectContext(new Order());
  order.apply(new cqrs.OrderPlacedEvent('1', 'ada@example.com'));
  await cqrs.commit(order, app.get(Bus));
  const { sent } = app.get(Mailer);
  await until('both subscribers have finished', () => attempts.length > 1 && sent.length > 0, WAIT_MS);
  expect({ attempts, counted, receipts: sent.length }).toEqual({ attempts: ['1', '1'], counted: ['1'], receipts: 1 });
});
