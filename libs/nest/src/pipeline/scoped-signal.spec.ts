import 'reflect-metadata';
import { once } from 'node:events';
import { expect, it } from '@jest/globals';
import { type CallHandler, Inject, Injectable, Scope, UseInterceptors } from '@nestjs/common';
import { REQUEST } from '@nestjs/core';
import { Test } from '@nestjs/testing';
import { memory } from '@trunkline/engine-memory';
import { until } from '@trunkline/test-support';
import { timeout } from 'rxjs';
import { Bus, TrunklineModule, type TrunklineRequest, Work, json, queue } from '../index.js';

const Jobs = queue('jobs', json<string>(), { retry: { attempts: 1 } });

@Injectable({ scope: Scope.REQUEST })
class Worker {
  readonly #signal: AbortSignal;

  constructor(@Inject(REQUEST) request: TrunklineRequest) {
    this.#signal = request.message.signal;
  }

  @Work(Jobs)
  @UseInterceptors({ intercept: (_: unknown, next: CallHandler) => next.handle().pipe(timeout(20)) })
  async run(): Promise<void> {
    await once(this.#signal, 'abort');
  }
}

it("an interceptor's timeout aborts the signal that a request-scoped provider has read in its constructor", async () => {
  const imports = [TrunklineModule.forRoot({ service: 'shop', engine: memory(), drainMs: 0 })];
  const app = await (await Test.createTestingModule({ imports, providers: [Worker] }).compile()).init();
  const lane = () => app.get(Bus).health().lanes[0]!;
  try {
    await app.get(Bus).enqueue(Jobs, 'a');
    await until('the run has ended', () => lane().deadLettered + lane().handled > 0, 5_000);
    expect(lane()).toMatchObject({ deadLettered: 1, handled: 0 });
  } finally {
    await app.close();
  }
});
