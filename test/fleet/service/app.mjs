// The part of a service's process that is the same for every library.
import 'reflect-metadata';
import { Module } from '@nestjs/common';
import { NestFactory } from '@nestjs/core';
import { EventLog } from '../../soak/bus/event-log.mjs';
import { serveCommands } from '../../upgrade/rolling/serve-commands.mjs';
import { workloadsOf } from '../workloads/index.mjs';
import { Handler } from './handler.mjs';

export const settings = JSON.parse(process.argv[2]);
export const log = new EventLog(settings.logPath, settings.name);
export const handler = new Handler(log);
export const workloads = workloadsOf(settings);
export const handledWorkloads = workloads.filter(({ service }) => service === settings.service);

export const warn = (text) => log.write('warning', { text: String(text) });

export function decorateMethod({ prototype }, name, decorator) {
  decorator(prototype, name, Object.getOwnPropertyDescriptor(prototype, name));
}

/** With the options of a `transport`, the app is a microservice. */
export async function startApp({ imports, providers = [], controllers, transport }) {
  class AppModule {}
  Module({ imports, controllers, providers: [...providers, { provide: Handler, useValue: handler }] })(AppModule);
  const logger = { log() {}, warn, error: warn };
  const app = await (transport === undefined
    ? NestFactory.createApplicationContext(AppModule, { logger })
    : NestFactory.createMicroservice(AppModule, { ...transport, logger }));
  return app.enableShutdownHooks();
}

/** `backlog` and `failures` take the name of a workload, and return its numbers of unfinished and failed items. */
export function serve({ send, ...commands }) {
  async function sendAndRecord(workload, item) {
    const { id, key, priority, isBroken } = item;
    const { pattern, service, options } = workloads.find(({ name }) => name === workload);
    log.write('send', { workload, pattern, service, id, key, priority, isBroken, redeliver: options?.redeliver });
    try {
      const result = await send(workload, item);
      if (pattern === 'call' && result !== id) throw new Error(`received the reply to ${result}`);
      log.write('sent', { id });
    } catch (error) {
      log.write('rejected', { id, code: error.code, text: error.message });
    }
  }
  serveCommands({ send: sendAndRecord, ...commands });
  process.send('ready');
}
