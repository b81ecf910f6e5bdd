import 'reflect-metadata';
import { Injectable } from '@nestjs/common';
import { Test, type TestingModule } from '@nestjs/testing';
import { afterEach, describe, expect, it } from '@jest/globals';
import { memory } from '@trunkline/engine-memory';
import {
  Bus,
  Ctx,
  type JobFailure,
  OnJobFailed,
  Payload,
  TrunklineModule,
  Work,
  fixed,
  json,
  queue,
} from '../index.js';
import { createTestBus } from './index.js';

const Media = queue('media', json<string>(), { tracked: true, keepFinishedCount: 0, priorities: 5 });
const Resize = Media.jobKind('resize', json<string>());
const Caption = Media.jobKind('caption', json<string>());

@Injectable()
class Worker {
  readonly done: string[] = [];
  readonly failed: string[] = [];

  @Work(Resize, { retry: { attempts: 2, backoff: () => 5 } })
  async resize(url: string): Promise<void> {
    await Promise.resolve();
    if (url === 'broken') throw new Error('cannot read it');
    this.done.push(url);
  }

  @OnJobFailed(Resize)
  markFailed(@Ctx() { attempts, error }: JobFailure, @Payload() url: string): void {
    this.failed.push(`${url} ${attempts} ${error.code}`);
  }
}

let app: TestingModule;
afterEach(() => app.close());

describe.each([true, false])('with virtual time: %s', (isVirtual) => {
  async function setUp() {
    const testBus = await createTestBus(isVirtual ? {} : { engine: memory() });
    const imports = [TrunklineModule.forRoot({ service: 'app', engine: memory() })];
    app = await testBus.override(Test.createTestingModule({ imports, providers: [Worker] })).compile();
    await app.init();
    return { testBus, bus: app.get(Bus), worker: app.get(Worker) };
  }

  it('is idle only after the hooks of failed and expired jobs have run', async () => {
    const { testBus, bus, worker } = await setUp();
    await bus.enqueue(Resize, 'broken', { retry: { attempts: 3, backoff: fixed(5) }, priority: 3 });
    await bus.enqueue(Resize, 'late', { expiresAt: new Date(1) });
    if (isVirtual) await testBus.time.advance(100);
    await testBus.idle();
    expect(worker.failed.toSorted()).toEqual(['broken 3 HANDLER_FAILED', 'late 0 EXPIRED']);
  });

  it('is idle although a job waits for a kind that has no handler', async () => {
    const { testBus, bus, worker } = await setUp();
    await bus.enqueue(Caption, 'a', { key: 'a' });
    await bus.enqueue(Resize, 'b', { key: 'b' });
    await testBus.idle();
    expect(worker.done).toEqual(['b']);
  });
});
