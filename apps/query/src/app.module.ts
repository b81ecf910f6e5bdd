import { join } from 'node:path';
import { type DynamicModule, Logger, Module } from '@nestjs/common';
import { embedded } from 'trunkline/embedded';
import { kafka } from 'trunkline/kafka';
import { redis } from 'trunkline/redis';
import { TrunklineModule, combined } from 'trunkline';
import { EarlierQueries, UpgradedJobStore } from './compat/index.js';
import { QUERY_CONFIG, type QueryConfig } from './config.js';
import { QueryDatabase } from './data/database.js';
import { ordersTable } from './data/orders-table.js';
import { folderTables } from './files/folder-tables.js';
import { HealthController } from './http/health.controller.js';
import { MetricsController } from './http/metrics.controller.js';
import { PageController } from './http/page.controller.js';
import { QueriesController } from './http/queries.controller.js';
import { QueryController } from './http/query.controller.js';
import { TablesController } from './http/tables.controller.js';
import { QueryJobStore } from './jobs/query-job-store.js';
import { QueryNotifier } from './jobs/query-notifier.js';
import { QueryResults } from './jobs/query-results.js';
import { QueryRunner } from './jobs/query-runner.js';
import { QueryWorker } from './jobs/query.worker.js';
import { QueryResponder } from './query.responder.js';

@Module({})
export class AppModule {
  static with(config: QueryConfig): DynamicModule {
    const topics =
      config.brokers.length > 0
        ? kafka({ brokers: config.brokers })
        : embedded({ dataDir: join(config.dataDir, 'broker') });
    const engine = config.redisUrl === undefined ? topics : combined({ topics, rest: redis({ url: config.redisUrl }) });
    return {
      module: AppModule,
      imports: [TrunklineModule.forRoot({ service: 'query', engine, journal: true, globalEnhancers: false })],
      controllers: [
        QueryController,
        QueriesController,
        TablesController,
        PageController,
        HealthController,
        MetricsController,
      ],
      providers: [
        { provide: QUERY_CONFIG, useValue: config },
        { provide: QueryDatabase, useFactory: () => openDatabase(config) },
        QueryResponder,
        EarlierQueries,
        { provide: QueryJobStore, useClass: UpgradedJobStore },
        QueryRunner,
        QueryResults,
        QueryNotifier,
        QueryWorker,
      ],
    };
  }
}

/** A file named `orders` replaces the generated table. */
async function openDatabase(config: QueryConfig): Promise<QueryDatabase> {
  const files = await folderTables(config);
  const hasOrders = Object.keys(files).some((name) => name.toLowerCase() === 'orders');
  const tables = hasOrders ? files : { ...files, orders: await ordersTable(config.dataDir, config.rows) };
  const database = await QueryDatabase.open(tables, config.limits);
  for (const { error } of database.tables) if (error !== undefined) Logger.warn(error, 'QUERY_FILES');
  return database;
}
