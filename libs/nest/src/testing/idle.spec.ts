import 'reflect-metadata';
import { Test } from '@nestjs/testing';
import { expect, it } from '@jest/globals';
import { memory } from '@trunkline/engine-memory';
import { Bus, type Message, TrunklineModule, fixed, json, topic } from '../index.js';
import { createTestBus } from './index.js';

it("waits for a subscriber's retry in real time", async () => {
  const Placed = topic('placed', json<number>());
  const testBus = await createTestBus({ engine: memory() });
  const imports = [TrunklineModule.forRoot({ service: 'app', engine: memory() })];
  const app = await testBus.override(Test.createTestingModule({ imports })).compile();
  const attempts: number[] = [];
  const failOnce = (_order: number, { attempt }: Message): void => {
    if (attempts.push(attempt) === 1) throw new Error('try again');
  };
  app.get(Bus).subscribe(Placed, failOnce, { retry: { backoff: fixed(200) } });
  await app.init();
  try {
    await app.get(Bus).publish(Placed, 1);
    await testBus.idle();
    expect(attempts).toEqual([1, 2]);
  } finally {
    await app.close();
  }
});
