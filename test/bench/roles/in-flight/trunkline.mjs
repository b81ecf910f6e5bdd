// A Nest app that sends or handles tracked jobs or events.
import { Injectable } from '@nestjs/common';
import { NestFactory } from '@nestjs/core';
import { Bus, Subscribe, TrunklineModule, Work, json, queue, topic } from '@trunkline/nest';
import { createEngine } from '../../lib/create-bus.mjs';
import { CONCURRENCY, decorateMethod, moduleOf, receiveRounds, sendOnRequest } from '../../lib/in-flight-role.mjs';
import { args } from '../../lib/measure.mjs';

const { system, port, side, pattern } = args();
const isJobs = pattern === 'jobs';
const contract = isJobs ? queue('bench', json(), { tracked: true }) : topic('bench', json());

/** @type {(providers: Function[]) => Promise<import('@nestjs/common').INestApplicationContext>} */
function startApp(providers) {
  const imports = [TrunklineModule.forRoot({ service: side, engine: createEngine({ system, port }) })];
  return NestFactory.createApplicationContext(moduleOf({ imports, providers }), { logger: ['error'] });
}

if (side === 'sender') {
  const bus = (await startApp([])).get(Bus);
  sendOnRequest((payload) => (isJobs ? bus.enqueue(contract, payload) : bus.publish(contract, payload)));
} else {
  await receiveRounds((handle) => {
    class Handler {
      async process(payload) {
        handle(payload);
      }
    }
    Injectable()(Handler);
    decorateMethod(Handler, 'process', isJobs ? Work(contract, { concurrency: CONCURRENCY }) : Subscribe(contract));
    return startApp([Handler]);
  });
}
