import { mkdtemp, readdir, rm } from 'node:fs/promises';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { afterAll, afterEach, beforeAll, expect, it } from '@jest/globals';
import { Bus, type BusEngine, type BusOptions, type Topic, TrunklineError, json, queue, topic } from '@trunkline/bus';
import { PublishFailed } from '@trunkline/bus/engine';
import { claimCheck, folder } from '@trunkline/claims';
import { MemoryEngine } from '@trunkline/engine-memory';
import { redis } from '@trunkline/engine-redis';
import { silentLogger } from '@trunkline/kernel';
import { nodeClock, nodeRandom } from '@trunkline/platform';
import { PostgresOutbox, pgTransactions } from '@trunkline/postgres';
import {
  type PostgresServer,
  describeUnless,
  startPostgres,
  startRedis,
  until,
  whyLeftOut,
} from '@trunkline/test-support';
import pg from 'pg';

const Orders = topic('orders', json<number>(), { partitions: 1 });
const Audit = topic('audit', json<number>(), { partitions: 1 });
const range = (from: number, to: number): number[] => Array.from({ length: to - from }, (_, index) => from + index);

describeUnless(whyLeftOut('postgresql') ?? whyLeftOut('redis-server'), 'an outbox whose sends fail', () => {
  let server: PostgresServer;
  let pool: pg.Pool;
  const open: { close(): Promise<void> }[] = [];
  beforeAll(async () => {
    server = await startPostgres();
    pool = new pg.Pool({ connectionString: server.url });
  });
  afterEach(async () => {
    for (const each of open.splice(0).toReversed()) await each.close();
    await pool.query('DROP TABLE IF EXISTS trunkline_outbox');
  });
  afterAll(async () => {
    await pool?.end();
    await server?.close();
  });

  async function setUp(engine: BusEngine, options: Partial<BusOptions> = {}) {
    const bus = new Bus({ service: 'shop', engine, clock: nodeClock, random: nodeRandom, ...options });
    const transaction = pgTransactions<pg.PoolClient>(pool);
    const errors: string[] = [];
    const logger = { ...silentLogger, error: (_: string, fields = {}) => void errors.push(JSON.stringify(fields)) };
    const outbox = new PostgresOutbox({ bus, transaction, logger, pollMs: 10, batchSize: 5 });
    open.push(bus, outbox);
    await pool.query(outbox.definition);
    await bus.start();
    const write = (contract: Topic<number>, values: readonly number[]) =>
      transaction(async (sql) => {
        for (const value of values) await outbox.publish(sql, contract, value, { key: 'ada' });
      });
    const sent = async (contract: Topic<number>) => {
      const values: number[] = [];
      for await (const { payload } of bus.history(contract)) values.push(payload);
      return values;
    };
    return { bus, outbox, write, sent, errors };
  }
  async function setUpRedis(...permissions: string[]) {
    const store = await startRedis();
    open.push(store);
    store.cli('acl', 'setuser', 'shop', 'on', '>secret', '+@all', '&*', ...permissions);
    return { store, ...(await setUp(redis({ url: store.url, username: 'shop', password: 'secret' }))) };
  }
  const rows = async () => (await pool.query('SELECT channel, refused FROM trunkline_outbox ORDER BY position')).rows;
  const drained = () => until('the outbox is empty', async () => (await rows()).length === 0);

  it('relays large payloads in order, and keeps that of a delayed job until after it is due', async () => {
    const store = await startRedis();
    const path = await mkdtemp(join(tmpdir(), 'trunkline-outbox-claims-'));
    open.push(store, { close: () => rm(path, { recursive: true, force: true }) });
    const claims = claimCheck({ store: folder(path), thresholdBytes: 3, retentionMs: 3_600_000 });
    const { outbox, sent } = await setUp(redis({ url: store.url }), { claims });
    const at = new Date(Date.now() + 30 * 86_400_000);
    const values = [1_000, 1, 2_000, 2];
    await pgTransactions<pg.PoolClient>(pool)(async (sql) => {
      await Promise.all(values.map((value) => outbox.publish(sql, Orders, value, { key: 'ada' })));
      await outbox.publish(sql, queue('later', json<number>()), 3_000, { at });
    });
    outbox.start();
    await drained();
    expect(await sent(Orders)).toEqual(values);
    const jobKeys = (await readdir(path)).filter((key) => key.startsWith('9'));
    const expiries = jobKeys.map((key) => Number.parseInt(key.slice(14, 23), 36));
    expect(expiries).toEqual([at.getTime() + 3_600_000]);
  });

  it('relays a backlog within the maxPendingSendBytes of a container of 128 MiB', async () => {
    const Scans = topic('scans', json<string>());
    const { bus } = await setUp(new MemoryEngine(), { limits: { maxPendingSendBytes: 8 * 2 ** 20 } });
    const problems: string[] = [];
    const note = (line: string) => void problems.push(line);
    const logger = { ...silentLogger, warn: note, error: note };
    const outbox = new PostgresOutbox({ bus, transaction: pgTransactions(pool), logger });
    open.push(outbox);
    for (let count = 0; count < 12; count++) await outbox.publish(pool, Scans, 'x'.repeat(900_000));
    outbox.start();
    await drained();
    expect(problems).toEqual([]);
  });

  it("stores the ids of the handler that wrote a message, and not those of the relay's starter", async () => {
    const { bus, outbox, write } = await setUp(new MemoryEngine());
    const causes: string[] = [];
    const seen: (string | undefined)[] = [];
    await bus.subscribe(Audit, (_, { causeId }) => void seen.push(causeId)).ready();
    const handler = bus.subscribe(Orders, async (order, { id }) => {
      causes.push(id);
      if (order === 0) outbox.start();
      else await write(Audit, [order]);
    });
    await handler.ready();
    await write(Audit, [0]);
    for (const order of [0, 1]) await bus.publish(Orders, order);
    await until('both are relayed', () => seen.length === 2);
    expect(seen).toEqual([undefined, causes[1]]);
  });

  it('retries in order after the engine rejected its credentials', async () => {
    const { store, outbox, write, sent } = await setUpRedis('~*');
    outbox.start();
    await write(Orders, [0]);
    await drained();
    store.cli('acl', 'setuser', 'shop', 'off');
    store.cli('client', 'kill', 'user', 'shop');
    await write(Orders, range(1, 13));
    await until(
      'the login fails',
      async () => outbox.lastError ?? (await rows()).find(({ refused }) => refused),
      60_000,
    );
    expect(outbox.lastError).toMatch(/WRONGPASS|NOAUTH/);
    store.cli('acl', 'setuser', 'shop', 'on');
    await write(Orders, [13]);
    await drained();
    expect(await sent(Orders)).toEqual(range(0, 14));
  });

  it.each(['before', 'after'])('a topic forbidden %s its first use holds only its own rows', async (when) => {
    const { store, bus, outbox, write, sent, errors } = await setUpRedis('~*');
    outbox.start();
    if (when === 'after') await write(Audit, [-1]);
    await drained();
    store.cli('acl', 'setuser', 'shop', 'resetkeys', '~*{orders*', '~*{trunkline*', '~*{shop*');
    for (const value of range(0, 12)) await Promise.all([write(Audit, [value]), write(Orders, [value])]);
    await until('the orders are sent', async () => (await rows()).every(({ channel }) => channel === 'audit'));
    expect(await rows()).toEqual(range(0, 12).map(() => ({ channel: 'audit', refused: null })));
    expect(await sent(Orders)).toEqual(range(0, 12));
    expect(bus.health()).toMatchObject({ status: 'down', reason: expect.stringMatching(/outbox.*audit.*NOPERM/) });
    expect(errors).toEqual([expect.stringMatching(/audit.*NOPERM/)]);

    store.cli('acl', 'setuser', 'shop', '~*');
    await drained();
    expect(await sent(Audit)).toEqual(range(when === 'after' ? -1 : 0, 12));
    await until('the bus is healthy', () => bus.health().status === 'up' && outbox.lastError === undefined);
  });

  it('recovers when the held rows are deleted', async () => {
    const { bus, outbox, write } = await setUpRedis('~*{trunkline*', '~*{shop*');
    await write(Audit, [0]);
    outbox.start();
    await until('the bus is unhealthy', () => bus.health().status === 'down');
    await pool.query('DELETE FROM trunkline_outbox');
    await until('the bus is healthy', () => bus.health().status === 'up');
    expect(outbox.lastError).toBeUndefined();
  });

  it('reports a database error in health', async () => {
    const { bus, outbox } = await setUp(new MemoryEngine());
    await pool.query('DROP TABLE trunkline_outbox');
    outbox.start();
    await until('the relay fails', () => outbox.lastError);
    expect(bus.health()).toMatchObject({ status: 'down', reason: expect.stringContaining('does not exist') });
    await outbox.close();
    expect(bus.health().status).toBe('up');
  });

  it('sets aside only the invalid record when the broker rejects its whole batch', async () => {
    class ValidatingEngine extends MemoryEngine {
      override async publish(...[messages]: Parameters<MemoryEngine['publish']>): Promise<void> {
        if (!messages.some(({ value }) => String(Buffer.from(value!)) === '2')) return await super.publish(messages);
        const error = new TrunklineError('ENGINE_REFUSED', 'invalid', { cause: { code: 'INVALID_RECORD' } });
        throw new PublishFailed(new Map(messages.map((_, index) => [index, error])));
      }
    }
    const { outbox, write, sent } = await setUp(new ValidatingEngine());
    await write(Orders, range(0, 7));
    outbox.start();
    await until('nothing waits', async () => (await rows()).every(({ refused }) => refused !== null));
    expect(await rows()).toHaveLength(1);
    expect(await sent(Orders)).toEqual([0, 1, 3, 4, 5, 6]);
  });
});
