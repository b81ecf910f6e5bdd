// One new queue in each system, with default settings, and shorthands for its API.
import 'reflect-metadata';
import { spawn } from 'node:child_process';
import { once } from 'node:events';
import { Module } from '@nestjs/common';
import { NestFactory } from '@nestjs/core';
import * as bullmq from 'bullmq';
import * as trunkline from 'trunkline';
import { kafka } from 'trunkline/kafka';
import { redis } from 'trunkline/redis';
import { Runs, eventually } from './scenario.js';

type Keep = <T extends { close(): unknown }>(resource: T) => T;

export type BullMqSide = Awaited<ReturnType<typeof bullMqSide>>;
export type TrunklineSide = Awaited<ReturnType<typeof trunklineSide>>;

async function crashWorker(keep: Keep, ...args: string[]): Promise<void> {
  const script = 'test/integration/engines/migrations/bullmq-oracle/crashing-worker.mjs';
  const child = spawn(process.execPath, [script, ...args], { stdio: 'inherit' });
  keep({ close: () => child.kill() });
  const [code, signal] = await once(child, 'exit');
  if (signal !== 'SIGKILL') throw new Error(`the worker exited with ${code} before it received a job`);
}

export async function bullMqSide(name: string, url: string, keep: Keep) {
  const connection = { url };
  const queue = keep(new bullmq.Queue(name, { connection }));
  const events = keep(new bullmq.QueueEvents(name, { connection, lastEventId: '0' }));
  await events.waitUntilReady();
  const runs = new Runs();
  return {
    lib: bullmq,
    queue,
    events,
    runs,
    add: (data: unknown, options?: bullmq.JobsOptions) => queue.add('job', data, options),
    result: (job: bullmq.Job) => job.waitUntilFinished(events, 30_000),
    work: (processor: bullmq.Processor | string = ({ data }) => runs.run(data), options = {}) => {
      const worker = new bullmq.Worker(name, processor, { connection, ...options });
      keep({ close: () => (runs.release(), worker.close()) });
      return worker;
    },
    idle: () => eventually(async () => (await queue.getJobCountByTypes('waiting', 'prioritized', 'active')) === 0),
    flows: () => keep(new bullmq.FlowProducer({ connection })),
    crashWorker: () => crashWorker(keep, 'bullmq', url, name),
  };
}

export async function trunklineSide(name: string, url: string, keep: Keep) {
  const { Bus, TrunklineModule, json } = trunkline;
  const instance = async (options = {}, providers = []) => {
    const engine = url.startsWith('redis') ? redis({ url }) : kafka({ brokers: [url] });
    const imports = [TrunklineModule.forRoot({ service: name, engine, metrics: false, ...options })];
    @Module({ imports, providers })
    class App {}
    return keep(await NestFactory.createApplicationContext(App, { logger: false, abortOnError: false })).get(Bus);
  };
  const bus = await instance();
  let count = 0;
  /** Each call defines another queue. It has BullMQ's default concurrency and attempts, as the guide advises. */
  const define = (options = {}) => {
    const defaults = { tracked: true, result: json(), concurrency: 1, retry: { attempts: 1 } } as const;
    const queue = trunkline.queue(`${name}-${count++}`, json(), { ...defaults, ...options });
    const runs = new Runs();
    keep({ close: runs.release });
    return {
      queue,
      runs,
      jobs: bus.jobs(queue),
      add: async (data: unknown, more?: trunkline.TrackedEnqueueOptions) =>
        bus.job(queue, (await bus.enqueue(queue, data, more)).id),
      work: (handler: trunkline.JobHandler<unknown, unknown> = runs.run, more = {}) => bus.work(queue, handler, more),
      idle: () =>
        eventually(async () => {
          const { waiting, running } = await bus.jobs(queue).counts();
          return waiting + running === 0;
        }),
      crashWorker: () => crashWorker(keep, 'trunkline', url, queue.name),
    };
  };
  return { lib: trunkline, bus, instance, define };
}
