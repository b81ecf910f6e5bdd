import 'reflect-metadata';
import { ValidationPipe } from '@nestjs/common';
import { NestFactory } from '@nestjs/core';
import { FastifyAdapter, type NestFastifyApplication } from '@nestjs/platform-fastify';
import { DocumentBuilder, SwaggerModule } from '@nestjs/swagger';
import { AppModule } from './app.module.js';
import { emailConfig } from './config.js';

async function start(): Promise<void> {
  const config = emailConfig(process.env);
  const app = await NestFactory.create<NestFastifyApplication>(AppModule.with(config), new FastifyAdapter(), {
    logger: ['warn', 'error', 'fatal'],
    abortOnError: false,
  });
  app.useGlobalPipes(new ValidationPipe({ transform: true, whitelist: true, forbidNonWhitelisted: true }));
  app.enableShutdownHooks();
  const document = new DocumentBuilder()
    .setTitle('Trunkline email service')
    .setDescription(
      'Sends order confirmations and newsletters. POST /orders publishes an event, a subscriber queues a job, and a worker sends it over SMTP.',
    )
    .build();
  SwaggerModule.setup('docs', app, () => SwaggerModule.createDocument(app, document));
  await app.listen(config.port, config.host).catch((cause: Error) => {
    throw new Error(`${cause.message}; check EMAIL_HOST and EMAIL_PORT`, { cause });
  });
  process.stdout.write(`ready ${(await app.getUrl()).replace('[::1]', 'localhost')}\n`);
}

start().catch((reason: unknown) => {
  process.stderr.write(`email service: ${reason instanceof Error ? reason.message : String(reason)}\n`);
  process.exit(1);
});
