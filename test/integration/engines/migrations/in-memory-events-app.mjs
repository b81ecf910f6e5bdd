// An application around a sample of the guides for event-emitter and cqrs. It reports what it does to its parent.
import 'reflect-metadata';
import { Injectable, Module } from '@nestjs/common';
import { NestFactory } from '@nestjs/core';
import * as cqrs from '@nestjs/cqrs';
import * as emitter from '@nestjs/event-emitter';
import * as trunkline from 'trunkline';
import { embedded } from 'trunkline/embedded';
import { runSample } from '../../../examples/page-samples.ts';

const { library, sample, dir, order, hangs } = JSON.parse(process.argv[2]);
process.on('disconnect', () => process.exit(1));

class Mailer {
  async send({ to }) {
    process.send(`${hangs ? 'sending' : 'sent'} ${to}`);
    if (hangs) await new Promise(() => {});
  }
}
class PlaceOrder {
  id = order.id;
  email = order.email;
}
class OrderPlacedEvent {
  constructor(id, email) {
    Object.assign(this, { id, email });
  }
}
/** A listener that stays in memory. */
class Counter {
  handle({ email }) {
    process.send(`counted ${email}`);
  }
}
cqrs.EventsHandler(OrderPlacedEvent)(Counter);
emitter.OnEvent('order.placed')(Counter.prototype, 'handle', { value: Reflect.get(Counter.prototype, 'handle') });

const scope = { ...trunkline, ...cqrs, ...emitter, Injectable, Mailer, PlaceOrder, OrderPlacedEvent };
const { Orders, Receipts } = runSample(sample, scope);
class AppModule {}
Module({
  imports: [
    library === 'cqrs' ? cqrs.CqrsModule.forRoot() : emitter.EventEmitterModule.forRoot(),
    trunkline.TrunklineModule.forRoot({ service: 'shop', engine: embedded({ dataDir: dir }) }),
  ],
  providers: [Orders, Receipts, Counter, Mailer],
})(AppModule);

const app = await NestFactory.createApplicationContext(AppModule, { logger: ['error'] });
await (library === 'cqrs' ? app.get(cqrs.CommandBus).execute(new PlaceOrder()) : app.get(Orders).place(order));
