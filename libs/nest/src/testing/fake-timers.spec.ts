import 'reflect-metadata';
import { Injectable } from '@nestjs/common';
import { Test } from '@nestjs/testing';
import { afterEach, beforeEach, expect, it, jest } from '@jest/globals';
import { memory } from '@trunkline/engine-memory';
import { Bus, TrunklineModule, Work, json, queue } from '../index.js';
import { createTestBus } from './index.js';

const Print = queue('print', json<number>());

@Injectable()
class Printer {
  readonly printed: number[] = [];

  @Work(Print)
  print(page: number): void {
    this.printed.push(page);
  }
}

beforeEach(() => void jest.useFakeTimers());
afterEach(() => void jest.useRealTimers());

it('runs handlers in memory under fake timers', async () => {
  const testBus = await createTestBus();
  const imports = [TrunklineModule.forRoot({ service: 'shop', engine: memory() })];
  const app = await testBus.override(Test.createTestingModule({ imports, providers: [Printer] })).compile();
  await app.init();
  await app.get(Bus).enqueue(Print, 7);
  await testBus.idle();
  expect(app.get(Printer).printed).toEqual([7]);
  await app.close();
});

it('rejects an engine that needs real timers, instead of hanging', async () => {
  await expect(createTestBus({ engine: memory() })).rejects.toThrow('needs real timers');
});
