// Runs the recipe for CPU-bound work as docs/long-jobs.md shows it.
import 'reflect-metadata';
import { mkdtempSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { pathToFileURL } from 'node:url';
import { Worker } from 'node:worker_threads';
import { afterEach, expect, it } from '@jest/globals';
import { Injectable } from '@nestjs/common';
import { Test } from '@nestjs/testing';
import { transformSync } from '@swc/core';
import { memory } from '@trunkline/engine-memory';
import { until } from '@trunkline/test-support';
import { Bus, TrunklineModule, Work, json, queue } from 'trunkline';
import { runSample, samplesOf } from '../examples/page-samples.js';

const [handler, thread] = samplesOf('docs/long-jobs.md', 'CPU-bound work');
const ENDLESS = 1e15;

let close: () => Promise<void>;
afterEach(() => close());

async function start(source = thread) {
  const folder = mkdtempSync(join(tmpdir(), 'worker-thread-'));
  const { code } = transformSync(source, { jsc: { parser: { syntax: 'typescript' } }, module: { type: 'commonjs' } });
  writeFileSync(join(folder, 'primes.thread.js'), code);
  const threads = new Set<Worker>();
  class CountedWorker extends Worker {
    constructor(...args: ConstructorParameters<typeof Worker>) {
      super(...args);
      this.on('online', () => threads.add(this)).on('exit', () => threads.delete(this));
    }
  }
  const sample = handler.replace('import.meta.url', JSON.stringify(pathToFileURL(join(folder, 'primes.js'))));
  const { CountPrimes, Primes } = runSample(sample, { Injectable, Work, json, queue, Worker: CountedWorker });
  const imports = [TrunklineModule.forRoot({ service: 'math', engine: memory(), drainMs: 50 })];
  const app = await (await Test.createTestingModule({ imports, providers: [Primes] }).compile()).init();
  close = () => app.close().finally(() => rmSync(folder, { recursive: true, force: true }));
  const bus = app.get(Bus);
  const add = async (below: number) =>
    bus.job(CountPrimes, (await bus.enqueue(CountPrimes, below, { retry: { attempts: 1 } })).id);
  return { add, running: (count: number) => until(`${count} threads run`, () => threads.size === count, 20_000) };
}

it('runs other jobs beside a busy thread, and stops it when its job is cancelled or the application closes', async () => {
  const { add, running } = await start();
  const endless = await add(ENDLESS);
  await running(1);
  expect(await (await add(10_000)).result()).toBe(1_229);
  await endless.cancel();
  await running(0);
  await add(ENDLESS);
  await running(1);
  await close();
  await running(0);
});

it.each([
  ['throw new Error("corrupt image")', 'corrupt image'],
  ['process.exit(3)', 'the thread exited with code 3'],
])('fails the attempt of a thread that runs %s', async (source, text) => {
  const { add } = await start(source);
  await expect((await add(1)).result()).rejects.toThrow(text);
});
