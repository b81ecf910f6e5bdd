import 'reflect-metadata';
import {
  Body,
  Controller,
  Inject,
  Injectable,
  Module,
  type OnApplicationBootstrap,
  type OnApplicationShutdown,
  type OnModuleDestroy,
  Post,
  Scope,
} from '@nestjs/common';
import { REQUEST } from '@nestjs/core';
import { EventPattern } from '@nestjs/microservices';
import { FastifyAdapter, type NestFastifyApplication } from '@nestjs/platform-fastify';
import { Test } from '@nestjs/testing';
import { expect, it } from '@jest/globals';
import { memory } from '@trunkline/engine-memory';
import { until } from '@trunkline/test-support';
import {
  Bus,
  InjectBus,
  Respond,
  TrunklineHealthIndicator,
  TrunklineModule,
  type TrunklineRequest,
  Work,
  call,
  json,
  queue,
} from '../index.js';
import { TrunklineClient, TrunklineServer } from '../transport/index.js';

const Price = call('price.of', { request: json<string>(), reply: json<number>(), timeoutMs: 5_000 });
const Print = queue('labels.print', json<string>());
const seen: string[] = [];

/** Created for each message and each HTTP request, which it receives as `REQUEST`. */
@Injectable({ scope: Scope.REQUEST })
class Caller {
  constructor(@Inject(REQUEST) readonly request: Partial<TrunklineRequest>) {}
}

@Controller('orders')
class Orders {
  constructor(
    private readonly bus: Bus,
    @InjectBus('labels') private readonly labels: Bus,
  ) {}

  @Post()
  async place(@Body() { product }: { product: string }): Promise<{ price: number }> {
    await this.labels.enqueue(Print, product);
    return { price: await this.bus.request(Price, product) };
  }

  @EventPattern('orders.cancelled')
  cancelled(order: string): void {
    seen.push(`cancelled ${order}`);
  }
}

@Injectable()
class Prices {
  constructor(private readonly caller: Caller) {}

  @Respond(Price)
  price(product: string): number {
    seen.push(`asked on ${this.caller.request.message?.channel}`);
    return product.length;
  }
}

@Injectable()
class LifecycleHooks implements OnApplicationBootstrap, OnModuleDestroy, OnApplicationShutdown {
  @Work(Print, { bus: 'labels' })
  print(label: string): void {
    seen.push(`label ${label}`);
  }

  onApplicationBootstrap(): void {
    seen.push('bootstrap');
  }

  onModuleDestroy(): void {
    seen.push('destroy');
  }

  onApplicationShutdown(): void {
    seen.push('shutdown');
  }
}

@Module({ providers: [{ provide: 'ENGINE', useFactory: () => memory() }], exports: ['ENGINE'] })
class Settings {}

it('a hybrid application: HTTP, two buses from factories, and a microservice on the engine of one of them', async () => {
  const engine = memory();
  const of = (service: string) => ({ service, engine });
  const module = await Test.createTestingModule({
    imports: [
      TrunklineModule.forRootAsync({ useFactory: () => of('shop') }),
      TrunklineModule.forRootAsync({
        name: 'labels',
        imports: [Settings],
        inject: ['ENGINE'],
        useFactory: (own: ReturnType<typeof memory>) => ({ service: 'labels', engine: own }),
      }),
    ],
    controllers: [Orders],
    providers: [Caller, Prices, LifecycleHooks],
  }).compile();
  const app = module.createNestApplication<NestFastifyApplication>(new FastifyAdapter());
  const server = new TrunklineServer(of('orders'));
  app.connectMicroservice({ strategy: server });
  await app.startAllMicroservices();
  await app.init();
  const health = app.get(TrunklineHealthIndicator);
  health.watch(server);
  expect([health.ready, health.all().length]).toEqual([true, 3]);

  const client = new TrunklineClient(of('shop'));
  client.emit('orders.cancelled', '7');
  const { statusCode, body } = await app.inject({ method: 'POST', url: '/orders', payload: { product: 'anvil' } });
  expect([statusCode, JSON.parse(body)]).toEqual([201, { price: 5 }]);
  await until('all arrived', () => seen.length === 4);
  expect(seen.splice(0).toSorted()).toEqual(['asked on price.of', 'bootstrap', 'cancelled 7', 'label anvil']);

  await client.close(); // The engine stays open for its other users.
  expect(health.ready).toBe(true);
  await app.close();
  expect(seen).toEqual(['destroy', 'shutdown']);
  expect(health.all().map(({ state }) => state)).toEqual(['closed', 'closed', 'closed']);
});
