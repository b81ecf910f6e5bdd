import 'reflect-metadata';
import { ValidationPipe } from '@nestjs/common';
import { NestFactory } from '@nestjs/core';
import { FastifyAdapter, type NestFastifyApplication } from '@nestjs/platform-fastify';
import { DocumentBuilder, SwaggerModule } from '@nestjs/swagger';
import { endWithParent, startFailure } from '@trunkline/platform';
import { AppModule } from './app.module.js';
import { emailConfig } from './config.js';

/** The time limit for shutdown after the parent process has exited. */
const ORPHAN_SHUTDOWN_MS = 10_000;

if (process.env['TRUNKLINE_ENDS_WITH_PARENT'] === 'true') endWithParent(ORPHAN_SHUTDOWN_MS);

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
  await app.listen(config.port, config.host);
  process.stdout.write(`ready ${(await app.getUrl()).replace('[::1]', 'localhost')}\n`);
}

start().catch((reason: unknown) => {
  process.stderr.write(`email service: ${startFailure(reason, 'EMAIL_PORT')}\n`);
  process.exit(1);
});
