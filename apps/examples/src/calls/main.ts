import { Module } from '@nestjs/common';
import { NestFactory } from '@nestjs/core';
import { Bus, TrunklineModule } from 'trunkline';
import { embedded } from 'trunkline/embedded';
import { Database, Responders, gatherVersions, importOrders, listOrders, overdraw, requestPrice } from './shop.js';

@Module({
  imports: [TrunklineModule.forRoot({ service: 'shop', engine: embedded({ memory: true }), globalEnhancers: false })],
  providers: [Responders, Database],
})
class AppModule {}

const app = await NestFactory.createApplicationContext(AppModule, { logger: ['warn'] });
const bus = app.get(Bus);
console.log(`request: an anvil costs ${await requestPrice(bus, AbortSignal.timeout(2_000))}`);
console.log(`declared error: the account lacks ${await overdraw(bus)}`);
console.log(`upload: ${await importOrders(bus, [{ id: 'A-1' }, { id: 'A-2' }])} orders imported`);
console.log(`stream: ${(await listOrders(bus)).join(', ')}`);
console.log(`broadcast: version ${(await gatherVersions(bus)).replies.join(', ')}`);
await app.close();
