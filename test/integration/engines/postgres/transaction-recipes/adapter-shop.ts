import { afterEach, beforeEach } from '@jest/globals';
import { until } from '@trunkline/test-support';
import { Bus, type BusOptions, json, nodeClock, nodeRandom, queue, topic } from 'trunkline/bus';
import { memory } from 'trunkline/memory';
import type { PostgresOutboxConfig, PostgresOutboxOptions, Sql } from 'trunkline/postgres';
import type { Database } from './database.js';

/** The plain transactions of one client of a library, and its adapter. */
export interface Library<Tx> {
  readonly outbox: (options?: Partial<PostgresOutboxOptions>) => PostgresOutboxConfig;
  readonly transaction: <T>(run: (tx: Tx) => Promise<T>) => Promise<T>;
  readonly serializable: <T>(run: (tx: Tx) => Promise<T>) => Promise<T>;
  readonly savepoint: <T>(tx: Tx, run: (tx: Tx) => Promise<T>) => Promise<T>;
  readonly query: (tx: Tx, text: string) => Promise<unknown>;
  /** The transaction in the argument of `inbox.once`'s callback. */
  readonly ofInbox: (sql: Sql) => Tx;
  /** The method that the adapter wraps. */
  readonly method: () => unknown;
  readonly close: () => Promise<void>;
}

export const Noted = topic('noted', json<string>());
export const Echo = queue('echo', json<string>(), { tracked: true, result: json<string>() });
export const KEY = { key: 'all' };
const WAIT_MS = 30_000;

/** Opens a client and a bus with its adapter for each test. */
export function useAdapter<L extends Pick<Library<unknown>, 'outbox' | 'close'>>(
  database: Database,
  open: (url: string) => Promise<L>,
) {
  const buses: Bus[] = [];
  const shop = {
    library: undefined as unknown as L,
    bus: undefined as unknown as Bus,
    openAnother: () => open(database.url()),
    problems: [] as string[],
    note: (text: string) => shop.bus.publish(Noted, text, KEY),
    async startBus(outbox: PostgresOutboxConfig, options: Partial<BusOptions> = {}) {
      const report = (...line: unknown[]) => void shop.problems.push(JSON.stringify(line));
      const logger = { debug: () => {}, info: () => {}, warn: report, error: report };
      const bus = new Bus({
        service: 'shop',
        engine,
        clock: nodeClock,
        random: nodeRandom,
        logger,
        outbox,
        ...options,
      });
      buses.push(bus);
      bus.subscribe(Noted, (text) => void noted.push(text));
      bus.work(Echo, (text) => text);
      await bus.start();
      return (shop.bus = bus);
    },
    /** The events since the last call. A final event of the same key shows that no other is on its way. */
    delivered: async () => {
      await until('the outbox is empty', database.isRelayed, WAIT_MS);
      await shop.bus.publish(Noted, 'end', { ...KEY, outbox: false });
      await until('the final event arrives', () => noted.includes('end'), WAIT_MS);
      return noted.splice(0).slice(0, -1);
    },
  };
  const noted: string[] = [];
  let engine: ReturnType<typeof memory>;
  beforeEach(async () => {
    shop.library = await open(database.url());
    shop.problems.length = noted.length = 0;
    engine = memory();
    await shop.startBus(shop.library.outbox());
  });
  afterEach(async () => {
    for (const bus of buses.splice(0)) await bus.close();
    await shop.library.close();
  });
  return Object.assign(shop, { newEngine: () => void (engine = memory()) });
}

export type Shop<Tx> = ReturnType<typeof useAdapter<Library<Tx>>>;
