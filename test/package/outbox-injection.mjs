// For `nest-app.ts`: prints what an application gets for `PostgresInbox`. Compiling a module needs no database.
import 'reflect-metadata';
import { setTimeout as sleep } from 'node:timers/promises';
import { Test } from '@nestjs/testing';
import { TrunklineModule } from 'trunkline';
import { memory } from 'trunkline/memory';
import { PostgresInbox, postgresOutbox } from 'trunkline/postgres';

class Mock {}

async function injectedWith(options) {
  const useFactory = () => sleep(50, { service: 'shop', engine: memory(), metrics: false, ...options });
  const builder = Test.createTestingModule({
    imports: [TrunklineModule.forRootAsync({ useFactory })],
    providers: [{ provide: 'name', inject: [PostgresInbox], useFactory: (inbox) => inbox.constructor.name }],
  });
  const app = await builder.useMocker((token) => (token === PostgresInbox ? new Mock() : undefined)).compile();
  return app.get('name');
}

const outbox = postgresOutbox({ current: () => undefined, transaction: (run) => run() });
console.log(`with: ${await injectedWith({ outbox })}, without: ${await injectedWith({})}`);
