import { NestFactory } from '@nestjs/core';
import { TrunklineServer } from 'trunkline/transport';
import { HttpAdapter } from './http-adapter.js';
import { AppModule, engine } from './shop.js';

async function bootstrap(): Promise<void> {
  const app = await NestFactory.create(AppModule, new HttpAdapter());
  app.enableShutdownHooks();
  app.connectMicroservice({ strategy: new TrunklineServer({ service: 'math', engine }) });
  await app.startAllMicroservices();
  await app.listen(0, '127.0.0.1');
  console.log(`ready ${await app.getUrl()}`);
}
void bootstrap();
