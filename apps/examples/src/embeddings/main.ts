import { setTimeout as sleep } from 'node:timers/promises';
import { Module } from '@nestjs/common';
import { NestFactory } from '@nestjs/core';
import { TrunklineModule } from 'trunkline';
import { embedded } from 'trunkline/embedded';
import { Documents } from './documents.js';
import { MockProvider } from './mock-provider.js';
import { Provider } from './provider.js';

const mock = new MockProvider();
const url = await mock.listen();

@Module({
  imports: [TrunklineModule.forRoot({ service: 'search', engine: embedded({ memory: true }), globalEnhancers: false })],
  providers: [Documents, { provide: Provider, useValue: new Provider(url) }],
})
class AppModule {}

const app = await NestFactory.createApplicationContext(AppModule, { logger: ['warn'] });
const documents = app.get(Documents);

// The pages have about 60,000 tokens, which is more than the provider accepts in a burst. Only the first request is
// refused: `SlowDown` holds the limit for two seconds, and the limit paces the rest.
const pages = Array.from({ length: 120 }, (_, number) => `Chapter ${number + 1}\n${'word '.repeat(400)}`);
await documents.add('manual', pages);
while (!documents.summaries.has('manual')) await sleep(50);

console.log(`embedded pages: ${documents.vectors.size}`);
console.log(`summary: ${documents.summaries.get('manual')}`);
console.log(`refused requests: ${mock.refusals}`);
await app.close();
mock.close();
