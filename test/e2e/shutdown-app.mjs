// For `shutdown.spec.ts`: a Nest application that receives SIGTERM while it handles a job and an event.
import 'reflect-metadata';
import { setTimeout as work } from 'node:timers/promises';
import { Controller, Injectable, Module } from '@nestjs/common';
import { NestFactory } from '@nestjs/core';
import { EventPattern } from '@nestjs/microservices';
import { FastifyAdapter } from '@nestjs/platform-fastify';
import { memory } from '@trunkline/engine-memory';
import { Bus, TrunklineModule, Work, json, queue } from '@trunkline/nest';
import { TrunklineClient, TrunklineServer } from '@trunkline/nest/transport';

const Job = queue('jobs', json());
const WORK_MS = 300;
let startedCount = 0;

async function busy(what) {
  startedCount += 1;
  if (startedCount === 2) console.log('ready');
  await new Promise((resolve) => process.once('SIGTERM', resolve));
  await work(WORK_MS);
  console.log(`finished ${what}`);
}

class Handlers {
  job() {
    return busy('the job');
  }
  event() {
    return busy('the event');
  }
}
const method = (name) => [Handlers.prototype, name, Object.getOwnPropertyDescriptor(Handlers.prototype, name)];
Work(Job)(...method('job'));
EventPattern('events')(...method('event'));
Controller()(Handlers);
Injectable()(Handlers);

const engine = memory();
class App {}
Module({ imports: [TrunklineModule.forRoot({ service: 'app', engine })], controllers: [Handlers] })(App);

const app = await NestFactory.create(App, new FastifyAdapter(), { logger: ['error'] });
app.enableShutdownHooks();
app.connectMicroservice({ strategy: new TrunklineServer({ service: 'app', engine }) });
await app.startAllMicroservices();
await app.listen(0, '127.0.0.1');
const client = new TrunklineClient({ service: 'app', engine });
client.emit('events', 'an event');
await app.get(Bus).enqueue(Job, 'a job');
