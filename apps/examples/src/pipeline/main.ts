import { setTimeout as sleep } from 'node:timers/promises';
import { Module } from '@nestjs/common';
import { NestFactory } from '@nestjs/core';
import { TrunklineModule } from 'trunkline';
import { embedded } from 'trunkline/embedded';
import { Media } from './media.js';
import { Videos } from './videos.js';

@Module({
  imports: [TrunklineModule.forRoot({ service: 'videos', engine: embedded({ memory: true }), globalEnhancers: false })],
  providers: [Videos, Media],
})
class AppModule {}

const app = await NestFactory.createApplicationContext(AppModule, { logger: ['warn'] });
await app.get(Videos).upload('intro');
while (!app.get(Media).notified.has('intro')) await sleep(50);
await app.close();
