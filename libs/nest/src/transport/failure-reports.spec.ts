import 'reflect-metadata';
import { AsyncLocalStorage } from 'node:async_hooks';
import { expect, it } from '@jest/globals';
import { Controller, Module } from '@nestjs/common';
import { NestFactory } from '@nestjs/core';
import { EventPattern, MessagePattern, Transport } from '@nestjs/microservices';
import type { BusObserver } from '@trunkline/bus';
import { memory } from '@trunkline/engine-memory';
import { until } from '@trunkline/test-support';
import { lastValueFrom } from 'rxjs';
import { TrunklineClient, TrunklineServer } from './index.js';

const breadcrumbs = new AsyncLocalStorage<string[]>();

function fail(name: string): never {
  breadcrumbs.getStore()?.push(name);
  throw new Error(`${name} failed`);
}

@Controller()
class Orders {
  @EventPattern('placed')
  placed(): void {
    fail('event');
  }

  @MessagePattern('price')
  price(): void {
    fail('request');
  }
}

@Module({ controllers: [Orders] })
class OrdersModule {}

it.each([{}, { replaces: Transport.NATS } as const])(
  "reports a pattern handler's own error in its context, and masks it for the caller, with %j",
  async (options) => {
    const reports: string[] = [];
    const observer: Partial<BusObserver> = {
      runInContext: (_by, _message, run) => breadcrumbs.run([], run),
      messageFailed: (_by, _message, reason) => reports.push(`${breadcrumbs.getStore()?.join()}: ${String(reason)}`),
    };
    const engine = memory();
    const strategy = new TrunklineServer({ service: 'orders', engine, observer, retry: { attempts: 1 }, ...options });
    const app = await NestFactory.createMicroservice(OrdersModule, { strategy, logger: false });
    const client = new TrunklineClient({ service: 'shop', engine, ...options });
    try {
      await app.listen();
      await lastValueFrom(client.emit('placed', 1));
      await expect(lastValueFrom(client.send('price', 1))).rejects.toMatchObject({ message: 'Internal server error' });
      await until('both are reported', () => reports.length >= 2);
    } finally {
      await client.close();
      await app.close();
    }
    expect(reports.toSorted()).toEqual(['event: Error: event failed', 'request: Error: request failed']);
  },
);
