// The part of a service's process that is the same for every library.
import 'reflect-metadata';
import { Module } from '@nestjs/common';
import { NestFactory } from '@nestjs/core';
import { EventLog } from '../../soak/bus/event-log.mjs';
import { serveCommands } from '../../upgrade/rolling/serve-commands.mjs';
import { WORKLOADS } from '../workloads/index.mjs';
import { Handler } from './handler.mjs';

export const settings = JSON.parse(process.argv[2]);
const log = new EventLog(settings.logPath, settings.name);
export const handler = new Handler(log);
export const handledWorkloads = WORKLOADS.filter(({ service }) => service === settings.service);

export const warn = (text) => log.write('warning', { text: String(text) });

export function decorateMethod({ prototype }, name, decorator) {
  decorator(prototype, name, Object.getOwnPropertyDescriptor(prototype, name));
}

export async function startApp({ imports, providers }) {
  class AppModule {}
  Module({ imports, providers: [...providers, { provide: Handler, useValue: handler }] })(AppModule);
  const app = await NestFactory.createApplicationContext(AppModule, { logger: { log() {}, warn, error: warn } });
  return app.enableShutdownHooks();
}

/** `backlog` and `failures` take the name of a workload, and return its numbers of unfinished and failed items. */
export function serve({ send, health, backlog, failures }) {
  async function sendAndRecord(workload, item) {
    const { id, key, priority } = item;
    log.write('send', { workload, id, key, priority });
    try {
      await send(workload, item);
      log.write('sent', { id });
    } catch (error) {
      log.write('rejected', { id, text: String(error) });
    }
  }
  serveCommands({ send: sendAndRecord, health, backlog, failures });
  process.send('ready');
}
