// Times an end-to-end test with @trunkline/nest/testing: it builds and starts an application, publishes an order that
// causes a job, and waits until the bus is idle. `node test/bench/roles/test-start.mjs` runs in memory; the argument
// `embedded` selects a broker in the process.
import 'reflect-metadata';
import { Inject, Injectable, Module } from '@nestjs/common';
import { Test } from '@nestjs/testing';
import { memory } from '@trunkline/engine-memory';
import { Bus, Subscribe, TrunklineModule, Work, json, queue, topic } from '@trunkline/nest';
import { createTestBus } from '@trunkline/nest/testing';

const engineOf = process.argv[2] === 'embedded' ? (await import('@trunkline/engine-embedded')).embedded : undefined;
const OrderPlaced = topic('orders.placed', json());
const SendEmail = queue('email.send', json());

class Shop {
  constructor(bus) {
    this.bus = bus;
  }
  async placed(order) {
    await this.bus.enqueue(SendEmail, order);
  }
  send() {}
}
const method = (decorator, name) =>
  decorator(Shop.prototype, name, Object.getOwnPropertyDescriptor(Shop.prototype, name));
Injectable()(Shop);
Inject(Bus)(Shop, undefined, 0);
method(Subscribe(OrderPlaced), 'placed');
method(Work(SendEmail), 'send');

class App {}
Module({ imports: [TrunklineModule.forRoot({ service: 'shop', engine: memory() })], providers: [Shop] })(App);

const cpuMs = () => process.cpuUsage().user / 1e3 + process.cpuUsage().system / 1e3;
const loaded = { wallMs: performance.now(), cpuMs: cpuMs() };

const bus = await createTestBus(engineOf && { engine: engineOf({ memory: true }) });
const app = await bus.override(Test.createTestingModule({ imports: [App] })).compile();
await app.init();
const mails = bus.spy.on(SendEmail);
await app.get(Bus).publish(OrderPlaced, { id: 1 });
await bus.idle({ timeoutMs: 30_000 });
if (mails.calls.length !== 1) throw new Error(`expected 1 email job, got ${mails.calls.length}`);

const [wallMs, usedMs] = [performance.now() - loaded.wallMs, cpuMs() - loaded.cpuMs].map(Math.round);
console.log(JSON.stringify({ flow: { wallMs, cpuMs: usedMs }, modules: { cpuMs: Math.round(loaded.cpuMs) } }));
await app.close();
