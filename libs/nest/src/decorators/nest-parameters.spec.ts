// The cases that have no counterpart on a route. The others are in test/integration/nest-oracle.
import 'reflect-metadata';
import { afterEach, expect, it } from '@jest/globals';
import {
  Body,
  Headers as HttpHeaders,
  Param,
  Post,
  type Type as Class,
  UsePipes,
  ValidationPipe,
  createParamDecorator,
} from '@nestjs/common';
import { APP_PIPE } from '@nestjs/core';
import { Payload as NestPayload } from '@nestjs/microservices';
import { Test, type TestingModule } from '@nestjs/testing';
import { memory } from '@trunkline/engine-memory';
import { until } from '@trunkline/test-support';
import { Transform, Type } from 'class-transformer';
import { IsInt, ValidateNested } from 'class-validator';
import { Bus, Headers, Respond, Subscribe, TrunklineModule, call, dto, json, topic } from '../index.js';

class Price {
  @Transform(({ value }) => value * 100) @IsInt() cents!: number;
}
class Order {
  @Type(() => Price) @ValidateNested() price!: Price;
}
const Call = call('call', { request: json(), reply: json() });
const RespondToCall = Respond(Call) as MethodDecorator;
const Channel = createParamDecorator((_, context) => context.getArgByIndex(1).channel);
const HttpOnly = createParamDecorator((_, context) => context.switchToHttp().getRequest().body.price);

let app: TestingModule;
let warnings: string[];
afterEach(() => app.close().catch(() => {})); // After a failed start, Nest rejects with that error again.

async function start(type: Class, options = {}) {
  const imports = [TrunklineModule.forRoot({ service: 'shop', engine: memory(), ...options })];
  const pipe = { provide: APP_PIPE, useValue: new ValidationPipe({ transform: true }) };
  const logger = { log() {}, error() {}, warn: (text: string) => warnings.push(text) };
  warnings = [];
  app = await Test.createTestingModule({ imports, providers: [type, pipe] })
    .setLogger(logger)
    .compile();
  return (await app.init()).get(Bus);
}

it.each([
  ['dto', dto(Order)],
  ['json', json<Order>()],
])('transforms a field of a %s payload once', async (_, request) => {
  const Quote = call('quote', { request, reply: json() });
  const Handle = Respond(Quote) as MethodDecorator;
  class Orders {
    @Handle
    quote(@NestPayload('price') price: Price, @NestPayload() order: Order) {
      return [price.cents, order.price.cents];
    }
  }
  expect(await (await start(Orders)).request(Quote, { price: { cents: 2 } })).toEqual([200, 200]);
});

it("takes the class of a named topic from the parameter with Nest's @Payload", async () => {
  const seen: unknown[] = [];
  class Orders {
    @Subscribe('prices')
    handle(@Channel() channel: string, @NestPayload() price: Price) {
      seen.push(channel, price.cents);
    }
  }
  await (await start(Orders)).publish(topic('prices', json()), { cents: 2 });
  await until('the event is handled', () => seen.length > 0);
  expect(seen).toEqual(['prices', 200]);
});

it('does not start if a handler of a named topic takes only a field', async () => {
  class Orders {
    @Subscribe('orders')
    handle(@NestPayload('price') _price: Price) {}
  }
  await expect(start(Orders)).rejects.toThrow(/parameter 1 takes a field.* Pass a contract \(at Orders.handle\)/);
});

it('starts a process that does not run a miswired handler', async () => {
  class Orders {
    @RespondToCall
    handle(_order: unknown, @HttpHeaders('tenant') _tenant: string) {}
  }
  await expect(start(Orders)).rejects.toThrow('parameter 2 has a decorator from Nest');
  expect((await start(Orders, { handlers: false })).health().status).toBe('up');
});

it('does not inherit the decorators of a route that a handler overrides', async () => {
  class Routes {
    @Post()
    handle(@Body('order') _order: unknown, @Param('id') _id?: unknown) {}
  }
  class Orders extends Routes {
    @Respond(Call)
    override handle(order: unknown) {
      return order;
    }
  }
  expect(await (await start(Orders)).request(Call, { id: 7 })).toEqual({ id: 7 });
  expect(warnings).toEqual([]);
});

it('fails a message with the cause if a decorator that was written for HTTP throws', async () => {
  class Orders {
    @RespondToCall
    handle(@HttpOnly() price: Price) {
      return price;
    }
  }
  await expect((await start(Orders)).request(Call, { cents: 2 })).rejects.toThrow(
    /decorator of parameter 1 failed: .*'price'.*context.getArgs\(\)/,
  );
});

it("prefers Trunkline's decorator on a parameter that has two", async () => {
  class Orders {
    @RespondToCall
    handle(@Channel() @Headers('tenant') tenant: string, @Channel() channel: string) {
      return [tenant, channel];
    }
  }
  expect(await (await start(Orders)).request(Call, {}, { headers: { tenant: 'acme' } })).toEqual(['acme', 'call']);
});

it("runs the shared pipes before a parameter's own, as on a route", async () => {
  const append = (suffix: string) => ({ transform: (value: string) => `${value} ${suffix}` });
  class Orders {
    @RespondToCall
    @UsePipes(append('shared'))
    handle(@NestPayload(append('own')) payload: string) {
      return payload;
    }
  }
  expect(await (await start(Orders)).request(Call, 'sent')).toBe('sent shared own');
});
