import { Module } from '@nestjs/common';
import { NestFactory } from '@nestjs/core';
import { Bus, TrunklineModule } from 'trunkline';
import { embedded } from 'trunkline/embedded';
import { CountPrimes, Primes } from './primes.js';

@Module({
  imports: [TrunklineModule.forRoot({ service: 'math', engine: embedded({ memory: true }), globalEnhancers: false })],
  providers: [Primes],
})
class AppModule {}

const app = await NestFactory.createApplicationContext(AppModule, { logger: ['warn'] });
const bus = app.get(Bus);

// This job would compute for years. On the event loop, nothing else would run meanwhile.
const endless = bus.job(CountPrimes, (await bus.enqueue(CountPrimes, 1e15)).id);

const quick = bus.job(CountPrimes, (await bus.enqueue(CountPrimes, 1_000_000)).id);
console.log(`${await quick.result()} primes below 1,000,000`);

console.log(`the endless job is ${(await endless.status())?.state}`);
await endless.cancel(); // Aborts its signal, which stops the thread.
console.log(`the endless job is ${(await endless.status())?.state}`);
await app.close();
