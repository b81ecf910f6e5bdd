import 'reflect-metadata';
import { expect, it } from '@jest/globals';
import { Controller } from '@nestjs/common';
import { NestFactory } from '@nestjs/core';
import { EventPattern, MessagePattern, Transport } from '@nestjs/microservices';
import { ExpressAdapter } from '@nestjs/platform-express';
import { lastValueFrom } from 'rxjs';
import { memory } from 'trunkline/memory';
import { TrunklineClient, TrunklineServer } from 'trunkline/transport';
import { BINDING_INSTRUMENT as instrument } from './instrument.js';

@Controller()
class Prices {
  @MessagePattern('price')
  price() {
    return 'low';
  }
  @EventPattern('changed', Transport.NATS)
  changed() {}
}

it('recognizes a TrunklineServer behind the proxy of an instrumented provider', async () => {
  const engine = memory();
  const warnings: string[] = [];
  const logger = { log() {}, error() {}, warn: (text: string) => warnings.push(text) };
  const server = { provide: TrunklineServer, useFactory: () => new TrunklineServer({ service: 'prices', engine }) };
  const module = { module: class App {}, controllers: [Prices], providers: [server] };
  const app = await NestFactory.create(module, new ExpressAdapter(), { logger, instrument, abortOnError: false });
  const client = new TrunklineClient({ service: 'shop', engine });
  try {
    app.connectMicroservice({ strategy: app.get(TrunklineServer) });
    await app.startAllMicroservices();
    expect(await lastValueFrom(client.send('price', {}))).toBe('low');
    expect(warnings).toEqual([expect.stringContaining('Prices.changed is tagged with')]);
  } finally {
    await client.close();
    await app.close();
  }
});
