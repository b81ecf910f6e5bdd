// A Nest app with a responder, a subscriber and a worker. It reports 'up' when ready, and later the job rate.
import 'reflect-metadata';
import { Injectable, Module } from '@nestjs/common';
import { NestFactory } from '@nestjs/core';
import { Bus, Respond, Subscribe, TrunklineModule, Work } from '@trunkline/nest';
import { args, nowMs, sendToParent } from '../lib/measure.mjs';
import { Echo, Event, Job } from '../lib/contracts.mjs';
import { createEngine } from '../lib/create-bus.mjs';

const { system, port, record, jobs, warm, concurrency, respond = { concurrency: 256 } } = args();
let done = 0;
let startedMs = 0;

class Handlers {
  echo(value) {
    return value;
  }
  onEvent() {}
  work() {
    if (done === warm) startedMs = nowMs();
    if (++done === jobs + warm) sendToParent({ perSecond: (jobs / (nowMs() - startedMs)) * 1e3 });
  }
}
const method = (decorator, name) =>
  decorator(Handlers.prototype, name, Object.getOwnPropertyDescriptor(Handlers.prototype, name));
Injectable()(Handlers);
method(Respond(Echo, respond), 'echo');
method(Work(Job, { concurrency, order: 'none' }), 'work');
method(Subscribe(Event), 'onEvent');

class App {}
Module({
  imports: [TrunklineModule.forRoot({ service: 'server', engine: createEngine({ system, port }), record })],
  providers: [Handlers],
})(App);
const app = await NestFactory.createApplicationContext(App, { logger: ['error'] });
app.get(Bus);
sendToParent('up');
