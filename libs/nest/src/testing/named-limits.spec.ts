import 'reflect-metadata';
import { Injectable, Logger } from '@nestjs/common';
import { Test, type TestingModule } from '@nestjs/testing';
import { afterEach, expect, it, jest } from '@jest/globals';
import { memory } from '@trunkline/engine-memory';
import {
  Bus,
  SlowDown,
  Subscribe,
  TrunklineHealthIndicator,
  TrunklineModule,
  Work,
  json,
  limit,
  queue,
  topic,
} from '../index.js';
import { METRICS } from '../metrics/definitions.js';
import { type TestBusOptions, createTestBus } from './index.js';

interface Page {
  readonly tokens: number;
}

const Model = limit('model', { perMs: 60_000, runs: 3_000, cost: 1_000 });
const [Embed, Edited] = [queue('embed', json<Page>()), topic('edited', json<Page>())];

@Injectable()
class Embedder {
  readonly tokens: number[] = [];
  retryAfterMs: number | undefined;

  @Work(Embed, { rate: { limit: Model, cost: (page) => page.tokens }, batch: { size: 100 } })
  embed(pages: Page[]): void {
    if (this.retryAfterMs !== undefined) throw new SlowDown(this.retryAfterMs);
    this.tokens.push(...pages.map(({ tokens }) => tokens));
  }

  @Subscribe(Edited, { rate: { limit: Model, cost: (page) => page.tokens } })
  embedAgain(page: Page): void {
    this.tokens.push(page.tokens);
  }
}

let app: TestingModule | undefined;
afterEach(() => app?.close());

async function setUp(options: TestBusOptions = {}) {
  const testBus = await createTestBus(options);
  const imports = [TrunklineModule.forRoot({ service: 'app', engine: memory() })];
  app = undefined;
  app = await (await testBus.override(Test.createTestingModule({ imports, providers: [Embedder] })).compile()).init();
  return { testBus, bus: app.get(Bus), embedder: app.get(Embedder), health: app.get(TrunklineHealthIndicator) };
}

it('holds a limit in virtual time, stays up, logs nothing, and counts the waits and holds', async () => {
  const { testBus, bus, embedder, health } = await setUp();
  const read = (name: string) => METRICS.find((metric) => metric.name === name)!.read(bus.metrics());
  const sample = (channel: string, value: number) =>
    expect.objectContaining({
      labels: expect.objectContaining({ trunkline_limit: 'model', messaging_destination_name: channel }),
      value,
    });
  const logged = jest.spyOn(Logger.prototype, 'error');
  embedder.retryAfterMs = 600_000;
  await Promise.all([1, 2].map((tokens) => bus.enqueue(Embed, { tokens })));
  await testBus.idle();
  embedder.retryAfterMs = undefined;
  await bus.publish(Edited, { tokens: 3 });
  await testBus.time.advance(599_000);
  expect(embedder.tokens).toEqual([]);
  expect(await health.check('bus')).toMatchObject({ bus: { status: 'up' } });
  expect(await read('trunkline_limit_holds_total')).toContainEqual(sample('embed', 1));
  expect(await read('trunkline_limit_waits_total')).toContainEqual(sample('edited', 1));
  expect(await read('trunkline_limit_held')).toContainEqual(expect.objectContaining({ value: 1 }));
  await testBus.time.advance(5_000);
  expect(embedder.tokens.toSorted((a, b) => a - b)).toEqual([1, 2, 3]);
  expect(await read('trunkline_limit_held')).not.toContainEqual(expect.objectContaining({ value: 1 }));
  expect(logged).not.toHaveBeenCalled();
});

it('rejects a limit on the test bus that stands in for Apache Kafka', async () => {
  await expect(setUp({ capabilities: 'apache-kafka' })).rejects.toThrow(/UNSUPPORTED.*the limit model/);
});
