// Fragments of larger applications that the docs show. They are kept here so that they are compiled.
import { claimCheck, folder } from 'trunkline/claims';
import { kafka } from 'trunkline/kafka';
import { Bus, type BusEngine, TrunklineModule } from 'trunkline';
import { json, topic } from 'trunkline';
import { PostgresOutbox } from 'trunkline/postgres';
import { DataSource } from 'typeorm';

interface Order {
  readonly id: string;
}
export const OrderPlaced = topic('orders.placed', json<Order>());

export const withClaims = (engine: BusEngine) =>
  TrunklineModule.forRoot({ service: 'scans', engine, claims: claimCheck({ store: folder('/mnt/payloads') }) });

export const withPage = (engine: BusEngine) =>
  TrunklineModule.forRoot({ service: 'billing', engine, asyncApi: { path: '/asyncapi' } });

/** Stands in for the class of `@nestjs/config`. test/integration/engines/migrations/migrating.spec.ts runs the sample with that. */
abstract class ConfigService {
  abstract get<T = string>(name: string): T | undefined;
  abstract getOrThrow<T = string>(name: string): T;
}

export const configured = TrunklineModule.forRootAsync({
  inject: [ConfigService],
  useFactory: (config: ConfigService) => ({
    service: 'billing',
    engine: kafka({ brokers: config.getOrThrow('BROKERS').split(',') }),
    handlers: {
      'invoices.send': { concurrency: config.get<number>('INVOICE_CONCURRENCY'), retry: { attempts: 8 } },
      'orders.placed': { rate: { count: config.get<number>('ORDERS_PER_SECOND'), perMs: 1_000 } },
    },
  }),
});

const outbox = {
  provide: PostgresOutbox, // started and closed with the application
  inject: [Bus, DataSource],
  useFactory: (bus: Bus, db: DataSource) => new PostgresOutbox({ bus, transaction: (run) => db.transaction(run) }),
};
export const providers = [outbox];
