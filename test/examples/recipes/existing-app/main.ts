// An HTTP application with the usual packages. test/package/http-app.slow.spec.ts runs it.
import { MikroOrmModule } from '@mikro-orm/nestjs';
import { PostgreSqlDriver } from '@mikro-orm/postgresql';
import { ClassSerializerInterceptor, Module, ValidationPipe } from '@nestjs/common';
import { APP_GUARD, APP_INTERCEPTOR, NestFactory } from '@nestjs/core';
import { JwtModule } from '@nestjs/jwt';
import { ThrottlerGuard, ThrottlerModule } from '@nestjs/throttler';
import { TypeOrmModule } from '@nestjs/typeorm';
import { trace } from '@opentelemetry/api';
import { SentryGlobalFilter, SentryModule } from '@sentry/nestjs/setup';
import { Logger, LoggerModule } from 'nestjs-pino';
import { Bus } from 'trunkline';
import { PostgresOutbox } from 'trunkline/postgres';
import { DataSource } from 'typeorm';
import { addTransactionalDataSource, initializeTransactionalContext } from 'typeorm-transactional';
import { EnvelopeInterceptor, JwtGuard, TimeoutInterceptor } from './enhancers.js';
import { Product, Write } from './entities.js';
import { FailingHandlers } from './failing-handlers.js';
import { messaging } from './messaging.js';
import { OrderHandlers } from './order-handlers.js';
import { ShopController } from './shop.controller.js';

const url = process.env['DATABASE_URL']!;

async function createOutbox(bus: Bus, database: DataSource): Promise<PostgresOutbox> {
  const outbox = new PostgresOutbox({ bus, transaction: (run) => database.transaction(run) });
  await database.query(outbox.definition);
  return outbox;
}

@Module({
  imports: [
    SentryModule.forRoot(),
    LoggerModule.forRoot({ pinoHttp: { mixin: () => ({ traceId: trace.getActiveSpan()?.spanContext().traceId }) } }),
    ThrottlerModule.forRoot([{ ttl: 3_600_000, limit: Number(process.env['REQUEST_LIMIT']) }]),
    JwtModule.register({ secret: process.env['JWT_SECRET']! }),
    TypeOrmModule.forRootAsync({
      // Each request holds a connection while it waits for handlers, which need their own.
      useFactory: () => ({ type: 'postgres', url, entities: [Write], poolSize: 30 }),
      dataSourceFactory: async (options) => addTransactionalDataSource(new DataSource(options!)),
    }),
    MikroOrmModule.forRoot({ driver: PostgreSqlDriver, clientUrl: url, entities: [Product] }),
    messaging,
  ],
  controllers: [ShopController],
  providers: [
    { provide: APP_GUARD, useClass: JwtGuard },
    { provide: APP_GUARD, useClass: ThrottlerGuard },
    { provide: APP_INTERCEPTOR, useClass: EnvelopeInterceptor },
    { provide: APP_INTERCEPTOR, useClass: TimeoutInterceptor },
    { provide: APP_INTERCEPTOR, useClass: ClassSerializerInterceptor },
    { provide: PostgresOutbox, inject: [Bus, DataSource], useFactory: createOutbox },
    OrderHandlers,
    FailingHandlers,
  ],
})
class AppModule {}

initializeTransactionalContext();
const app = await NestFactory.create(AppModule, { bufferLogs: true });
app.useLogger(app.get(Logger));
app.flushLogs();
app.useGlobalFilters(new SentryGlobalFilter(app.getHttpAdapter()));
app.useGlobalPipes(new ValidationPipe({ whitelist: true }));
app.enableShutdownHooks();
// The polls that start here must not extend this trace.
await trace.getTracer('shop').startActiveSpan('start-up', (span) => app.init().finally(() => span.end()));
await app.listen(0, '127.0.0.1');
app.get(Logger).log(`listening on ${await app.getUrl()}`);
