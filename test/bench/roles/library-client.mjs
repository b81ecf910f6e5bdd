// Sends calls or jobs to library-server.mjs. The `deliver` workload publishes events and consumes them itself.
// Without a `count`, it runs the loads that its parent requests.
import 'reflect-metadata';
import { Injectable, Module } from '@nestjs/common';
import { NestFactory } from '@nestjs/core';
import { Bus, Subscribe, TrunklineModule } from '@trunkline/nest';
import { Arrivals, args, nowMs, timeOnRequest, timeOperations, sendToParent } from '../lib/measure.mjs';
import { Echo, Event, Job, payload } from '../lib/contracts.mjs';
import { createEngine } from '../lib/create-bus.mjs';

const { system, port, record, workload, count, warm, inFlight, bytes } = args();
const request = bytes === undefined ? payload : { ...payload, p: 'x'.repeat(bytes) };
const arrivals = new Arrivals();

class Subscriber {
  onEvent({ id }) {
    arrivals.markArrived(id);
  }
}
Injectable()(Subscriber);
Subscribe(Event)(Subscriber.prototype, 'onEvent', Object.getOwnPropertyDescriptor(Subscriber.prototype, 'onEvent'));

class App {}
Module({
  imports: [TrunklineModule.forRoot({ service: 'client', engine: createEngine({ system, port }), record })],
  providers: workload === 'deliver' ? [Subscriber] : [],
})(App);
const app = await NestFactory.createApplicationContext(App, { logger: ['error'] });
const bus = app.get(Bus);

let ids = 0;
const operation = {
  call: () => bus.request(Echo, request),
  deliver: () => {
    const id = ids++;
    const delivered = arrivals.waitFor(id);
    return Promise.all([bus.publish(Event, { ...payload, id }), delivered]);
  },
  jobs: () => bus.enqueue(Job, payload),
}[workload];

if (count === undefined) timeOnRequest(operation);
else {
  await timeOperations(warm, inFlight, operation);
  const startedMs = nowMs();
  const cpu = process.cpuUsage();
  const result = await timeOperations(count, inFlight, operation);
  const { user, system } = process.cpuUsage(cpu);
  sendToParent({ ...result, cpuUs: (user + system) / count, ms: nowMs() - startedMs });
}
