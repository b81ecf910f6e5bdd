import 'reflect-metadata';
import { afterEach, expect, it } from '@jest/globals';
import { Test, type TestingModule } from '@nestjs/testing';
import { Bus, TrunklineModule } from 'trunkline';
import { embedded } from 'trunkline/embedded';
import { createTestBus } from 'trunkline/testing';
import { Caption, Media, MediaService, Resize } from '../../apps/examples/src/job-kinds/media.js';

let app: TestingModule;
afterEach(() => app.close());

it('runs a kind with its own retries and failure hook, and leaves a kind without a handler waiting', async () => {
  const test = await createTestBus();
  const imports = [TrunklineModule.forRoot({ service: 'shop', engine: embedded({ memory: true }) })];
  app = await test.override(Test.createTestingModule({ imports, providers: [MediaService] })).compile();
  await app.init();
  const [bus, service, spy] = [app.get(Bus), app.get(MediaService), test.spy.on(Resize)];
  await bus.enqueue(Caption, { text: 'A cat' });
  await service.upload({ url: 'https://example.com/cat.png' });
  await service.upload({ url: 'not a URL' });
  await test.time.advance(5_000);
  expect(spy.calls.map(({ outcome }) => outcome).toSorted()).toEqual(['done', 'failed', 'failed', 'failed']);
  expect([...service.failed]).toEqual([['not a URL', expect.stringContaining('Invalid URL')]]);
  expect(test.sent(Resize)).toHaveLength(2);
  expect(await bus.jobs(Media).counts()).toMatchObject({ waiting: 1, completed: 1, failed: 1 });
});
