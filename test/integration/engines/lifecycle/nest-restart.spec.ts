import 'reflect-metadata';
import { afterAll, expect, it } from '@jest/globals';
import { Inject, Injectable, Module } from '@nestjs/common';
import { type ClientProxy, ClientsModule } from '@nestjs/microservices';
import { Test } from '@nestjs/testing';
import { EmbeddedBroker, embedded } from '@trunkline/engine-embedded';
import { kafka } from '@trunkline/engine-kafka';
import { redis } from '@trunkline/engine-redis';
import { Bus, type BusEngine, TrunklineModule, Work, json, queue } from '@trunkline/nest';
import { TrunklineClient, TrunklineServer } from '@trunkline/nest/transport';
import { itUnless, startRedis, whyLeftOut } from '@trunkline/test-support';
import { lastValueFrom } from 'rxjs';

const Double = queue('double', json<number>(), { tracked: true, result: json<number>() });

@Injectable()
class Doubler {
  constructor(@Inject('ECHO') readonly client: ClientProxy) {}

  @Work(Double)
  double(value: number): number {
    return value * 2;
  }
}

const servers: { close(): Promise<void> }[] = [];
afterAll(() => Promise.all(servers.map((server) => server.close())));

/** Does what the `beforeEach` and `afterEach` of a generated end-to-end spec do. */
async function compileTwice(engine: BusEngine): Promise<void> {
  const options = { service: 'web', engine, values: 'json' };
  @Module({
    imports: [
      TrunklineModule.forRoot({ service: 'shop', engine }),
      ClientsModule.register([{ name: 'ECHO', customClass: TrunklineClient, options }]),
    ],
    providers: [Doubler],
  })
  class AppModule {}

  for (const value of [1, 2]) {
    const app = await (await Test.createTestingModule({ imports: [AppModule] }).compile()).init();
    const server = new TrunklineServer({ service: 'echo', engine });
    try {
      server.addHandler('echo', async (data: unknown) => data);
      await new Promise((resolve) => void server.listen(resolve));
      const bus = app.get(Bus);
      const { id } = await bus.enqueue(Double, value);
      expect({
        result: await bus.job(Double, id).result(),
        echo: await lastValueFrom(app.get(Doubler).client.send('echo', value)),
        health: bus.health().status,
      }).toEqual({ result: value * 2, echo: value, health: 'up' });
    } finally {
      await server.close();
      await app.close();
    }
    await expect(engine.start()).rejects.toMatchObject({ code: 'CLOSED' });
  }
}

it('a module that holds an embedded engine can be compiled again', () => compileTwice(embedded({ memory: true })));

it('a module that holds a Kafka engine can be compiled again', async () => {
  const broker = await EmbeddedBroker.start({ memory: true });
  servers.push(broker);
  await compileTwice(kafka({ brokers: [broker.bootstrap] }));
});

itUnless(whyLeftOut('redis-server'), 'a module that holds a Redis engine can be compiled again', async () => {
  const server = await startRedis();
  servers.push(server);
  await compileTwice(redis({ url: server.url }));
});
