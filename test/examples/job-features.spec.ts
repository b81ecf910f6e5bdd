import 'reflect-metadata';
import { afterEach, expect, it } from '@jest/globals';
import type { INestApplication, Provider } from '@nestjs/common';
import { FastifyAdapter } from '@nestjs/platform-fastify';
import { Test } from '@nestjs/testing';
import { Bus, TrunklineModule } from 'trunkline';
import { embedded } from 'trunkline/embedded';
import { createTestBus } from 'trunkline/testing';
import { NewsletterDone, Newsletters } from '../../apps/examples/src/job-sets/newsletters.js';
import { Database, ReportController, ReportWorker, Reports } from '../../apps/examples/src/progress/reports.js';
import { Flows, Runs, ShopApi, Shops, Sync } from './job-features.js';

const DAY_MS = 86_400_000;

let app: INestApplication;
afterEach(() => app.close());

async function start(...providers: Provider[]) {
  const test = await createTestBus({ startAt: new Date('2030-01-01T12:00:00Z') });
  const imports = [TrunklineModule.forRoot({ service: 'shop', engine: embedded({ memory: true }) })];
  const builder = Test.createTestingModule({ imports, providers, controllers: [ReportController] });
  app = (await test.override(builder).compile()).createNestApplication(new FastifyAdapter(), { logger: false });
  await app.init();
  return { test, bus: app.get(Bus) };
}

it('reports a newsletter once its last retry has failed', async () => {
  const { test } = await start(Newsletters);
  const [newsletters, spy] = [app.get(Newsletters), test.spy.on(NewsletterDone)];
  await newsletters.send('acme', 'issue-12', ['ada@example.com', 'nobody']);
  await test.idle();
  expect([newsletters.sent, newsletters.reports]).toEqual([['ada@example.com'], []]);
  await test.time.advance(5_000);
  expect(newsletters.reports).toEqual(['issue-12: 1 sent, 1 failed']);
  expect(spy.calls).toHaveLength(1);
});

it('sends a newsletter to each reader once, even if the send is repeated', async () => {
  const { test } = await start(Newsletters);
  const newsletters = app.get(Newsletters);
  for (const issue of ['issue-12', 'issue-12', 'issue-13']) {
    await newsletters.send('acme', issue, ['ada@example.com', 'bob@example.com']);
    await test.idle();
  }
  expect(newsletters.sent).toHaveLength(4);
  expect(newsletters.reports).toEqual(['issue-12: 2 sent, 0 failed', 'issue-13: 2 sent, 0 failed']);
});

it('slows the shop that responded with 429, and no other', async () => {
  const { test, bus } = await start(Shops, ShopApi);
  const [shops, api] = [app.get(Shops), app.get(ShopApi)];
  api.statuses.push(429);
  await shops.add('a', 1);
  await test.idle();
  await Promise.all([shops.add('a', 2), shops.add('b', 3), shops.upgrade('b')]);
  await test.time.advance(29_000);
  expect(api.pushed).toEqual(['b 3']);
  await test.time.advance(2_000);
  expect(api.pushed.toSorted()).toEqual(['a 1', 'a 2', 'b 3']);
  expect((await bus.tenant(Sync, 'b').status())?.limits).toEqual({ weight: 5, concurrency: 10 });
  expect(await shops.erase('a')).toEqual({ schedules: 0, jobs: 2, deadLetters: 0, claims: 0 });
});

it('runs a stored schedule daily, and once for all the times of a pause', async () => {
  const { test, bus } = await start(Flows);
  const [flows, spy] = [app.get(Flows), test.spy.on(Runs)];
  await flows.enable();
  await test.time.advance(2 * DAY_MS);
  await bus.group(Runs).pause();
  await test.time.advance(3 * DAY_MS);
  expect(flows.runs).toEqual([7, 7]);
  await bus.group(Runs).resume();
  await test.time.advance(DAY_MS);
  const ids = [2, 3, 4, 7].map((day) => `flow-7@${Date.UTC(2030, 0, day, 3)}`);
  expect(spy.calls.map(({ message }) => Reflect.get(message, 'jobId') as string)).toEqual(ids);
  await flows.editAndRun();
  await test.idle();
  expect(flows.runs).toEqual([7, 7, 7, 7, 8]);
});

/** Reads a stream of events until it ends or contains `last`, and then disconnects. */
async function readEvents(id: string, headers: Record<string, string>, last = '\0') {
  const response = await fetch(`${await app.getUrl()}/reports/${id}/events`, { headers });
  let text = '';
  for await (const chunk of response.body!.pipeThrough(new TextDecoderStream()))
    if ((text += chunk).includes(last)) break;
  return [...text.matchAll(/event: (.*)\nid: (.*)\ndata: (.*)/g)].map(([, type, cursor, data]) => ({
    type,
    cursor,
    data,
  }));
}

it('streams a report to a browser that reconnects with Last-Event-ID', async () => {
  let resume!: () => void;
  const resumed = new Promise<void>((resolve) => (resume = resolve));
  const database = { read: (line: number) => (line === 1 ? resumed.then(() => ({ line })) : { line }) };
  const { bus } = await start(ReportWorker, { provide: Database, useValue: database });
  await app.listen(0, '127.0.0.1');
  const { id } = await bus.enqueue(Reports, { rows: 3 });
  const first = await readEvents(id, {}, '{"line":0}');
  resume();
  const second = await readEvents(id, { 'last-event-id': first.at(-1)!.cursor! });
  const rows = [...first, ...second].filter(({ type }) => type === 'output').map(({ data }) => data);
  expect(rows).toEqual(['{"line":0}', '{"line":1}', '{"line":2}']);
  expect(second.at(-1)).toMatchObject({ type: 'state', data: '"completed"' });
});

it('closes the application while a browser is watching, which keeps its cursor', async () => {
  const { bus } = await start();
  await app.listen(0, '127.0.0.1');
  const { id } = await bus.enqueue(Reports, { rows: 1 });
  const response = await fetch(`${await app.getUrl()}/reports/${id}/events`, { headers: { connection: 'close' } });
  const [text] = await Promise.all([response.text(), app.close()]);
  expect(text.match(/^id: .*/gm)).toEqual(['id: 0-0']);
});
