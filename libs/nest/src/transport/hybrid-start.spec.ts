import 'reflect-metadata';
import { Controller, type INestApplication, type ModuleMetadata, type Provider } from '@nestjs/common';
import { EventPattern, MessagePattern } from '@nestjs/microservices';
import { FastifyAdapter } from '@nestjs/platform-fastify';
import { Test } from '@nestjs/testing';
import { afterEach, describe, expect, it } from '@jest/globals';
import { MemoryStore, memory } from '@trunkline/engine-memory';
import { utf8 } from '@trunkline/kernel';
import { until } from '@trunkline/test-support';
import { lastValueFrom } from 'rxjs';
import { TrunklineModule } from '../index.js';
import { TrunklineClient, TrunklineServer, TrunklineTransportModule } from './index.js';

let events: string[];
let app: INestApplication;
let server: TrunklineServer;
let client: TrunklineClient;
let store: MemoryStore;
afterEach(async () => {
  await client.close();
  await app.close();
});

@Controller()
class Orders {
  @EventPattern<string>('placed')
  placed(): void {
    events.push('event');
  }
  @MessagePattern('echo')
  echo(text: string): string {
    return text;
  }
}

/** Publishes as another process would, without a `TrunklineClient` in this one. */
async function publishFromOutside(): Promise<void> {
  const engine = memory({ store });
  await engine.start();
  await engine.publish([{ channel: 'placed', value: utf8('1'), headers: new Map() }]);
  await engine.close();
  for (let tick = 0; tick < 20; tick++) await new Promise(setImmediate);
}

async function startMicroservices(imports: ModuleMetadata['imports'] = [], hooks = {}): Promise<void> {
  events = [];
  store = new MemoryStore();
  const providers: Provider[] = [{ provide: 'HOOKS', useValue: hooks }];
  const module = await Test.createTestingModule({ imports, controllers: [Orders], providers }).compile();
  app = module.createNestApplication(new FastifyAdapter());
  server = new TrunklineServer({ service: 'orders', engine: memory({ store }) });
  client = new TrunklineClient({ service: 'shop', engine: memory({ store }), timeoutMs: 5_000 });
  app.connectMicroservice({ strategy: server });
  await app.startAllMicroservices();
}

describe.each([
  ['TrunklineModule', () => TrunklineModule.forRoot({ service: 'orders', engine: memory() })],
  ['TrunklineTransportModule', () => TrunklineTransportModule],
])('a hybrid application that imports %s and starts its microservices first', (_, module) => {
  it('consumes only between the bootstrap and destroy hooks', async () => {
    const hook = (name: string) => async () => {
      await publishFromOutside();
      events.push(`${name}: ${server.health().status}`);
    };
    await startMicroservices([module()], {
      onApplicationBootstrap: hook('bootstrap'),
      onModuleDestroy: publishFromOutside,
    });
    await app.init();
    expect(server.health().status).toBe('up');
    await until('the event is handled', () => events.includes('event'));
    await app.close();
    expect(events).toEqual(['bootstrap: down', 'event']);
  });
});

describe('a server that is waiting for start-up', () => {
  it('responds to a request from a start-up hook without starting its other handlers', async () => {
    await startMicroservices([TrunklineTransportModule], {
      onModuleInit: async () => {
        await publishFromOutside();
        events.push(await lastValueFrom(client.send('echo', 'response')));
      },
    });
    await app.init();
    await until('the event is handled', () => events.length === 2);
    expect(events).toEqual(['response', 'event']);
  });

  it('starts consuming if the application is never initialized', async () => {
    await startMicroservices([TrunklineTransportModule]);
    await publishFromOutside();
    await until('the event is handled', () => events.length === 1);
    expect(server.health().status).toBe('up');
  });
});
