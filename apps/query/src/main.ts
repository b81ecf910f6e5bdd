import 'reflect-metadata';
import { UnsupportedMediaTypeException, ValidationPipe } from '@nestjs/common';
import { NestFactory } from '@nestjs/core';
import { FastifyAdapter, type NestFastifyApplication } from '@nestjs/platform-fastify';
import { DocumentBuilder, SwaggerModule } from '@nestjs/swagger';
import { AppModule } from './app.module.js';
import { queryConfig } from './config.js';
import { FlatBodyPipe } from './http/flat-body.pipe.js';

const ORDERS_COLUMNS =
  'order_id BIGINT, placed_at TIMESTAMP, customer_id BIGINT, country VARCHAR, product VARCHAR, quantity INTEGER, amount DECIMAL(18,2)';

async function start(): Promise<void> {
  const config = queryConfig(process.env);
  const app = await NestFactory.create<NestFastifyApplication>(AppModule.with(config), new FastifyAdapter(), {
    logger: ['warn', 'error', 'fatal'],
    abortOnError: false,
  });
  app.useGlobalPipes(
    new FlatBodyPipe(),
    new ValidationPipe({ transform: true, whitelist: true, forbidNonWhitelisted: true }),
  );
  // curl sends this content type by default, even for a JSON body.
  app.useBodyParser('application/x-www-form-urlencoded', {}, (_request, _body, done) =>
    done(new UnsupportedMediaTypeException("send JSON, with the header 'content-type: application/json'")),
  );
  app.enableShutdownHooks();
  const description = `Runs read-only SQL on generated orders and the files of QUERY_FILES. Queries and results travel over the bus. Table: orders (${ORDERS_COLUMNS}).`;
  const document = new DocumentBuilder().setTitle('Trunkline query service').setDescription(description).build();
  SwaggerModule.setup('docs', app, () => SwaggerModule.createDocument(app, document));
  await app.listen(config.port, config.host).catch((cause: Error) => {
    throw new Error(`${cause.message}; check QUERY_HOST and QUERY_PORT`, { cause });
  });
  process.stdout.write(`ready ${(await app.getUrl()).replace('[::1]', 'localhost')}\n`);
}

start().catch((reason: unknown) => {
  process.stderr.write(`query service: ${reason instanceof Error ? reason.message : String(reason)}\n`);
  process.exit(1);
});
