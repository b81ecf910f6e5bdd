import { setTimeout as sleep } from 'node:timers/promises';
import { Module } from '@nestjs/common';
import { NestFactory } from '@nestjs/core';
import { TrunklineModule } from 'trunkline';
import { embedded } from 'trunkline/embedded';
import { Newsletters } from './newsletters.js';

@Module({
  imports: [
    TrunklineModule.forRoot({ service: 'newsletters', engine: embedded({ memory: true }), globalEnhancers: false }),
  ],
  providers: [Newsletters],
})
class AppModule {}

const app = await NestFactory.createApplicationContext(AppModule, { logger: ['warn'] });
const newsletters = app.get(Newsletters);

// The report waits for the retries of the invalid address.
await newsletters.send('acme', 'issue-12', ['ada@example.com', 'nobody', 'bob@example.com']);
while (newsletters.reports.length === 0) await sleep(50);
console.log(`report for ${newsletters.reports[0]}`);
await app.close();
