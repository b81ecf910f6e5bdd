// Two Nest apps in one process: one sends, lists and retries tracked jobs, and the other works them.
import { Injectable } from '@nestjs/common';
import { NestFactory } from '@nestjs/core';
import { Bus, TrunklineModule, Work, cron, json, limit, queue } from '@trunkline/nest';
import { createEngine } from '../../lib/create-bus.mjs';
import { decorateMethod, moduleOf } from '../../lib/in-flight-role.mjs';
import { CONCURRENCY, PAGE_SIZE, PAYLOAD, operateOnRequest } from '../../lib/job-operations-role.mjs';
import { args } from '../../lib/measure.mjs';

const { system, port } = args();

operateOnRequest(async (name) => {
  const contract = queue(name, json(), { tracked: true, keepFinishedCount: 100_000, retry: { attempts: 1 } });
  const apps = [];
  const startApp = async (service, providers) => {
    const imports = [TrunklineModule.forRoot({ service, engine: createEngine({ system, port }) })];
    apps.push(await NestFactory.createApplicationContext(moduleOf({ imports, providers }), { logger: false }));
    return apps.at(-1);
  };
  const bus = (await startApp('sender', [])).get(Bus);
  const jobs = bus.jobs(contract);
  return {
    send: (id) => bus.enqueue(contract, PAYLOAD, { id }),
    work(handle, { globalConcurrency, runsPerSecond } = {}) {
      const rate = runsPerSecond && { limit: limit(name, { runs: runsPerSecond, perMs: 1_000 }) };
      class Handler {
        async process(_payload, message) {
          await handle((value) => message.progress(value));
        }
      }
      Injectable()(Handler);
      decorateMethod(Handler, 'process', Work(contract, { concurrency: CONCURRENCY, globalConcurrency, rate }));
      return startApp('worker', [Handler]);
    },
    async newestPayloads() {
      const page = await jobs.list({ state: 'waiting', order: 'newest', limit: PAGE_SIZE, payload: true });
      return page.jobs.map(({ payload }) => payload);
    },
    schedule: (id, pattern) => bus.schedules(contract).set(id, { recurrence: cron(pattern), payload: PAYLOAD }),
    schedulePayloads: async (count) =>
      (await bus.schedules(contract).list({ limit: count })).items.map(({ payload }) => payload),
    countFailed: async () => (await jobs.counts()).failed,
    retry: (id) => bus.job(contract, id).retry(),
    retryAll: () => jobs.retry(),
    close: () => Promise.all(apps.map((app) => app.close())),
  };
});
