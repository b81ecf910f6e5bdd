import 'reflect-metadata';
import { afterAll, beforeAll, expect, it } from '@jest/globals';
import { Injectable } from '@nestjs/common';
import { Test, type TestingModule } from '@nestjs/testing';
import { Bus, json, topic } from 'trunkline/bus';
import { embedded } from 'trunkline/embedded';
import { Subscribe, TrunklineModule } from 'trunkline';

const OrderPlaced = topic('orders.placed', json<{ id: number }>());

@Injectable()
class Mails {
  readonly sent = new Set<number>();

  @Subscribe(OrderPlaced)
  placed({ id }: { id: number }): void {
    this.sent.add(id);
  }
}

const engine = embedded({ nodes: 3, memory: true });
let app: TestingModule;
beforeAll(async () => {
  const imports = [TrunklineModule.forRoot({ service: 'shop', engine })];
  app = await Test.createTestingModule({ imports, providers: [Mails] }).compile();
  await app.init();
});
afterAll(() => app.close()); // Closing the engine stops the cluster.

it('a Nest application handles every event although the partition leader crashes', async () => {
  const { cluster } = engine;
  const bus = app.get(Bus);
  await bus.publish(OrderPlaced, { id: 1 });
  const leader = cluster.leaderOf('orders.placed') ?? 1;
  await cluster.crash(leader);
  await bus.publish(OrderPlaced, { id: 2 });
  await cluster.restart(leader);
  await cluster.waitUntilHealthy();
  while (app.get(Mails).sent.size < 2) await new Promise((resolve) => setTimeout(resolve, 10));
  expect(app.get(Mails).sent).toEqual(new Set([1, 2]));
});
