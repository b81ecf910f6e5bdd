import { AsyncLocalStorage } from 'node:async_hooks';
import { afterAll, afterEach, beforeAll, beforeEach } from '@jest/globals';
import { Bus, type BusOptions, json, queue, topic } from '@trunkline/bus';
import { memory } from '@trunkline/engine-memory';
import { nodeClock, nodeRandom } from '@trunkline/platform';
import { type PostgresOutboxOptions, pgTransactions, postgresOutbox } from '@trunkline/postgres';
import { type PostgresServer, startPostgres, until } from '@trunkline/test-support';
import pg from 'pg';

export const WAIT_MS = 20_000;
export const Events = topic('events', json<string>(), { partitions: 1 });
export const Echo = queue('echo', json<string>(), { tracked: true, result: json<string>() });
const ROLLBACK = new Error('roll back');

/** Ambient transactions on `pg`. Unlike an ORM, its clients still accept statements after their transaction. */
export class Database {
  server!: PostgresServer;
  pool!: pg.Pool;
  /** The warnings and errors of all buses. */
  logged: string[] = [];
  readonly open: { close(): unknown }[] = [];
  readonly #storage = new AsyncLocalStorage<{ sql?: pg.PoolClient }>();
  readonly #log = (text: string, fields?: object) => void this.logged.push(`${text} ${JSON.stringify(fields ?? {})}`);
  readonly logger = { debug() {}, info() {}, warn: this.#log, error: this.#log };

  constructor() {
    beforeAll(async () => void (this.server = await startPostgres()));
    beforeEach(async () => {
      this.logged = [];
      this.pool = new pg.Pool({ connectionString: this.server.url });
      await this.pool.query(`DROP SCHEMA public CASCADE; CREATE SCHEMA public; ${this.option().definition}`);
    });
    afterEach(async () => {
      for (const each of this.open.splice(0).toReversed()) await each.close();
      if (!this.pool.ending) await this.pool.end();
    });
    afterAll(() => this.server?.close());
  }

  readonly current = () => this.#storage.getStore()?.sql;

  readonly commit = <T>(run: () => Promise<T>): Promise<T> => {
    const store: { sql?: pg.PoolClient } = {};
    const transaction = pgTransactions<pg.PoolClient>(this.pool);
    return transaction((sql) => this.#storage.run(Object.assign(store, { sql }), run)).finally(() => delete store.sql);
  };

  async rollBack(run: () => Promise<unknown>) {
    await this.commit(() => run().then(() => Promise.reject(ROLLBACK))).catch((reason: unknown) => {
      if (reason !== ROLLBACK) throw reason;
    });
  }

  async savepoint(end: 'RELEASE' | 'ROLLBACK TO', run: () => Promise<unknown>) {
    await this.current()!.query('SAVEPOINT inner_work');
    await run();
    await this.current()!.query(`${end} SAVEPOINT inner_work`);
  }

  outside<T>(run: () => T): T {
    return this.#storage.run({}, run);
  }

  /** The interval is longer than any wait of a test, so only a noticed commit can relay a row. */
  option(options: Partial<PostgresOutboxOptions> = {}) {
    return postgresOutbox({ current: this.current, transaction: this.commit, pollMs: 60_000, ...options });
  }

  async startBus(options: Partial<BusOptions> = {}) {
    const ports = { clock: nodeClock, random: nodeRandom, logger: this.logger };
    const bus = new Bus({ service: 'shop', engine: memory(), outbox: this.option(), ...ports, ...options });
    this.open.push(bus);
    await bus.start();
    return bus;
  }

  /** Acts as the relay of another process that is busy, until the result is called. */
  async holdRelayLock() {
    const client = new pg.Client({ connectionString: this.server.url });
    await client.connect();
    await client.query(`SELECT pg_advisory_lock(1953656427, hashtext('trunkline_outbox'))`);
    this.open.push({ close: () => client.end() });
    return () => client.query('SELECT pg_advisory_unlock_all()');
  }

  async count(table = 'trunkline_outbox') {
    return (await this.pool.query(`SELECT FROM ${table}`)).rowCount;
  }

  relayed() {
    return until('the outbox is empty', async () => (await this.count()) === 0, WAIT_MS);
  }

  /** All events that the engine has once the outbox is empty. */
  async events(bus: Bus) {
    await this.relayed();
    await bus.publish(Events, 'creates the topic', { outbox: false });
    const payloads: string[] = [];
    for await (const { payload } of bus.history(Events)) payloads.push(payload);
    return payloads.slice(0, -1);
  }
}

export function gate() {
  let open = () => {};
  const opened = new Promise<void>((resolve) => (open = resolve));
  return { open, opened };
}
