import 'reflect-metadata';
import { AsyncLocalStorage } from 'node:async_hooks';
import { afterEach, expect, it } from '@jest/globals';
import { ModulesContainer } from '@nestjs/core';
import type { Server } from '@nestjs/microservices';
import { Test, type TestingModule } from '@nestjs/testing';
import { memory } from '@trunkline/engine-memory';
import { until } from '@trunkline/test-support';
import { Bus, type Message, Respond, RetryLater, Schedule, Subscribe, TrunklineModule, Work } from '../index.js';
import { OnJobFailed, call, every, json, queue, topic } from '../index.js';

const Job = queue('job', json<string>(), { tracked: true, result: json(), retry: { attempts: 1 } });
const Event = topic('event', json());
const Call = call('call', { request: json(), reply: json() });
const Stream = call.stream('stream', { request: json<string>(), item: json() });

const trace = new AsyncLocalStorage<string>();
type Start = (id: unknown, context: { getPattern(): string }, run: () => Promise<unknown>) => unknown;
const tracing: Start = (_, context, run) => trace.run(context.getPattern(), run);

class Handlers {
  readonly runs: string[] = [];

  @Work(Job)
  job(name: string) {
    this.runs.push(name);
    if (name === 'later' && this.runs.length === 1) throw new RetryLater(1);
    if (name === 'broken') throw new Error('no database');
    return name;
  }

  @Subscribe(Event, { batch: { size: 2, waitMs: 1 } })
  events() {}

  @Respond(Call)
  call() {
    return trace.getStore();
  }

  @Respond(Stream)
  async stream(name: string, { signal }: Message) {
    this.runs.push(name);
    if (name === 'late') await until('the caller has cancelled', () => signal.aborted);
    return (async function* () {
      do yield trace.getStore();
      while (name === 'endless');
      if (name === 'broken') throw new Error('no database');
    })();
  }
}

let app: TestingModule;
afterEach(() => app.close());

async function start(onStart: Start, onEnd?: () => unknown, ...others: (new () => object)[]) {
  const [warnings, ended]: [string[], unknown[]] = [[], []];
  const imports = [TrunklineModule.forRoot({ service: 'shop', engine: memory() })];
  const logger = { log() {}, error() {}, warn: (text: string) => warnings.push(text) };
  app = await Test.createTestingModule({ imports, providers: [Handlers, ...others] })
    .setLogger(logger)
    .compile();
  app
    .get(ModulesContainer)
    .getRpcTargetRegistry<Server>()
    .subscribe((target) => {
      target.setOnProcessingStartHook(onStart as never);
      target.setOnProcessingEndHook(onEnd ?? (() => ended.push(trace.getStore())));
    });
  await app.init();
  return { bus: app.get(Bus), runs: app.get(Handlers).runs, warnings, ended };
}

it('runs every kind of handler between the hooks', async () => {
  class Others {
    @Schedule('report', every(1_000))
    report() {}
    @OnJobFailed(Job)
    failed() {}
  }
  const { bus, ended } = await start(tracing, undefined, Others);
  expect(await bus.request(Call, {})).toBe('call');
  await bus.enqueue(Job, 'broken');
  await bus.publish(Event, {});
  await until('all traces have ended', () => new Set(ended).size === 5);
  expect(new Set(ended)).toEqual(new Set(['call', 'job', 'job.workers.dead', 'event', 'report']));
});

it.each(['complete', 'broken', 'endless'])('ends the trace of a %s stream after its items', async (name) => {
  const { bus, ended } = await start(tracing);
  const items = bus.requestStream(Stream, name)[Symbol.asyncIterator]();
  expect((await items.next()).value).toBe('stream');
  if (name === 'endless') expect(ended).toEqual([]);
  await (name === 'endless' ? items.return?.() : items.next().catch(() => {}));
  await until('the trace has ended', () => ended.length > 0);
  expect(ended).toEqual(['stream']);
});

it('ends the trace of a stream that is cancelled before its first item', async () => {
  const { bus, runs, ended } = await start(tracing);
  const controller = new AbortController();
  const first = bus.requestStream(Stream, 'late', { signal: controller.signal })[Symbol.asyncIterator]().next();
  await until('the method runs', () => runs.length > 0);
  controller.abort();
  await expect(first).rejects.toThrow('ABORTED');
  await until('the trace has ended', () => ended.length > 0);
  expect(ended).toEqual(['stream']);
});

const fail = () => {
  throw new Error('no tracer');
};

it.each<[string, Start, (() => unknown) | undefined, number]>([
  ['the start hook throws', fail, undefined, 1],
  ['the start hook rejects after the run', (_id, _context, run) => run().then(fail), undefined, 1],
  ['the start hook skips the run', () => {}, undefined, 0],
  ['the start hook repeats the run', (_id, _context, run) => run().then(run), undefined, 0],
  ['the start hook does not wait', (_id, _context, run) => void run(), undefined, 0],
  ['the end hook throws', tracing, fail, 1],
  ['the end hook rejects', tracing, async () => fail(), 1],
])('keeps each outcome if %s', async (_, onStart, onEnd, warningCount) => {
  const { bus, runs, warnings } = await start(onStart, onEnd);
  const resultOf = async (name: string) => bus.job(Job, (await bus.enqueue(Job, name)).id).result();
  expect(await resultOf('later')).toBe('later');
  await expect(resultOf('broken')).rejects.toThrow('no database');
  expect(runs).toEqual(['later', 'later', 'broken']);
  expect(warnings.filter((text) => text.includes('no tracer'))).toHaveLength(warningCount);
});
