import { setTimeout as sleep } from 'node:timers/promises';
import { Module } from '@nestjs/common';
import { NestFactory } from '@nestjs/core';
import { Bus, TrunklineModule } from 'trunkline';
import { embedded } from 'trunkline/embedded';
import { Caption, MediaService, Resize } from './media.js';

@Module({
  imports: [TrunklineModule.forRoot({ service: 'media', engine: embedded({ memory: true }), globalEnhancers: false })],
  providers: [MediaService],
})
class AppModule {}

const app = await NestFactory.createApplicationContext(AppModule, { logger: ['warn'] });
const [bus, media] = [app.get(Bus), app.get(MediaService)];

// This process has no handler for captions, so the job waits for one that has. It does not block the other kind.
const caption = await bus.enqueue(Caption, { text: 'A cat' });

const resize = await bus.enqueue(Resize, { url: 'https://example.com/cat.png' });
console.log(`resize: ${await bus.job(Resize, resize.id).result()}`);

// The failure hook runs after the last of three attempts.
await media.upload({ url: 'not a URL' });
while (media.failed.size === 0) await sleep(50);
console.log(`failure hook: ${media.failed.get('not a URL')}`);

console.log(`caption: ${(await bus.job(Caption, caption.id).status())?.state}`);
await app.close();
