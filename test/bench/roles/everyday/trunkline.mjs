// A Nest app that sends or handles calls, tracked jobs and events.
import { NestFactory } from '@nestjs/core';
import { Bus, Respond, Subscribe, TrunklineModule, Work, call, json, queue, topic } from '@trunkline/nest';
import { createEngine } from '../../lib/create-bus.mjs';
import { handleRounds, sendRounds } from '../../lib/everyday-role.mjs';
import { CONCURRENCY, decorateMethod, moduleOf } from '../../lib/in-flight-role.mjs';
import { args } from '../../lib/measure.mjs';

const { system, port, side } = args();
const Echo = call('echo', { request: json(), reply: json() });
const Jobs = queue('jobs', json(), { tracked: true });
const Events = topic('events', json());

function startApp(providers) {
  const imports = [TrunklineModule.forRoot({ service: side, engine: createEngine({ system, port }) })];
  return NestFactory.createApplicationContext(moduleOf({ imports, providers }), { logger: ['error'] });
}

if (side === 'sender') {
  const bus = (await startApp([])).get(Bus);
  sendRounds({
    calls: (payload) => bus.request(Echo, payload),
    jobs: (payload) => bus.enqueue(Jobs, payload),
    events: (payload) => bus.publish(Events, payload),
  });
} else {
  await handleRounds((handle) => {
    class Handlers {
      echo(payload) {
        return payload;
      }
      onJob(payload) {
        return handle(payload);
      }
      onEvent(payload) {
        return handle(payload);
      }
    }
    decorateMethod(Handlers, 'echo', Respond(Echo));
    decorateMethod(Handlers, 'onJob', Work(Jobs, { concurrency: CONCURRENCY }));
    decorateMethod(Handlers, 'onEvent', Subscribe(Events, { concurrency: CONCURRENCY }));
    return startApp([Handlers]);
  });
}
