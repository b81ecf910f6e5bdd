import { once } from 'node:events';
import { type AddressInfo, type Socket, connect, createServer } from 'node:net';
import { setTimeout as sleep } from 'node:timers/promises';
import { afterAll, beforeAll, expect, it } from '@jest/globals';
import { Bus, type BusEngine, text, topic } from '@trunkline/bus';
import { MemoryEngine } from '@trunkline/engine-memory';
import { nodeClock, nodeRandom } from '@trunkline/platform';
import { PostgresOutbox, pgTransactions } from '@trunkline/postgres';
import { type PostgresServer, describeUnless, startPostgres, until, whyLeftOut } from '@trunkline/test-support';
import pg from 'pg';

const Orders = topic('orders', text(), { partitions: 1 });
/** With a `deliveryTimeoutMs` of one second. */
const LOCK_TIMEOUT_MS = 16_000;

function quickEngine(): MemoryEngine {
  const engine = new MemoryEngine();
  Object.assign(engine.capabilities, { deliveryTimeoutMs: 1_000 });
  return engine;
}

describeUnless(whyLeftOut('postgresql'), "the relay's lock", () => {
  let server: PostgresServer;
  let pool: pg.Pool;
  const open: { close(): unknown }[] = [];
  beforeAll(async () => {
    server = await startPostgres();
    pool = new pg.Pool({ connectionString: server.url });
  });
  afterAll(async () => {
    for (const each of open.toReversed()) await each.close();
    await pool?.end();
    await server?.close();
  });

  async function start(table: string, engine: BusEngine = quickEngine(), through = pool) {
    const bus = new Bus({ service: 'shop', engine, clock: nodeClock, random: nodeRandom });
    const outbox = new PostgresOutbox({ bus, table, transaction: pgTransactions(through) });
    const seen: string[] = [];
    bus.subscribe(Orders, (order) => void seen.push(order));
    open.push(bus, outbox);
    await pool.query(outbox.definition);
    await bus.start();
    return { outbox, seen };
  }

  /** A link that stops reading, and never closes, once the client has sent `lastText`. */
  async function startLink(lastText: string) {
    const url = new URL(server.url);
    const sockets: Socket[] = [];
    const state = { isLost: false };
    const listener = createServer((near) => {
      const far = connect(Number(url.port), '127.0.0.1');
      for (const socket of [near, far]) sockets.push(socket.on('error', () => {}));
      far.pipe(near);
      near.on('data', (bytes) => {
        if (state.isLost) return;
        state.isLost = bytes.includes(lastText);
        if (state.isLost) far.unpipe(near).pause();
        far.write(bytes);
      });
    }).listen(0, '127.0.0.1');
    await once(listener, 'listening');
    const { port } = listener.address() as AddressInfo;
    const close = () => {
      listener.close();
      for (const socket of sockets) socket.destroy();
    };
    return { state, close, pool: new pg.Pool({ host: '127.0.0.1', port, user: url.username }) };
  }

  it.concurrent.each([
    ['between two statements', 'idle', 'DELETE FROM', 1],
    ['while it receives its rows', 'receiving', 'AS sized', 900_000],
  ])('ends when its holder disappears %s', async (_, table, lastText, length) => {
    const link = await startLink(lastText);
    const [lost, other] = [await start(table, quickEngine(), link.pool), await start(table)];
    open.push(link);
    for (let count = 0; count < 20; count++) await other.outbox.publish(pool, Orders, 'x'.repeat(length));
    lost.outbox.start();
    await until('the link is lost', () => link.state.isLost);
    other.outbox.start();
    await until('the other relay has sent the rows', () => other.seen.length === 20, 2 * LOCK_TIMEOUT_MS);
    expect(other.outbox.lastError).toBeUndefined();
  });

  it.concurrent('lasts while a batch takes longer than its timeout', async () => {
    const engine = quickEngine();
    const publish = engine.publish.bind(engine);
    const [slow, other] = [await start('slow', engine), await start('slow')];
    let isSending = false;
    engine.publish = (messages) => ((isSending = true), sleep(LOCK_TIMEOUT_MS + 2_000).then(() => publish(messages)));
    await slow.outbox.publish(pool, Orders, 'a');
    slow.outbox.start();
    await until('the batch has started', () => isSending);
    other.outbox.start();
    await until('the batch has arrived', () => slow.seen.length > 0, 2 * LOCK_TIMEOUT_MS);
    engine.publish = publish;
    expect({ slow: slow.seen, other: other.seen }).toEqual({ slow: ['a'], other: [] });
  });

  it.concurrent.each([
    [undefined, '45s'],
    [120_000, '135s'],
  ])('with a deliveryTimeoutMs of %s has a timeout of %s, in its transaction only', async (timeoutMs, expected) => {
    const single = new pg.Pool({ connectionString: server.url, max: 1 });
    open.push({ close: () => single.end() });
    const engine = new MemoryEngine();
    Object.assign(engine.capabilities, { deliveryTimeoutMs: timeoutMs });
    const table = `timeout_${expected}`;
    const { outbox } = await start(table, engine, single);
    const setting = `current_setting('idle_in_transaction_session_timeout')`;
    await pool.query(`CREATE TABLE ${table}_log (value text);
      CREATE RULE log AS ON DELETE TO ${table} DO ALSO INSERT INTO ${table}_log VALUES (${setting})`);
    await outbox.publish(pool, Orders, 'a');
    outbox.start();
    const during = await until('the row is deleted', async () => (await pool.query(`TABLE ${table}_log`)).rows[0]);
    const [after] = (await single.query(`SELECT ${setting} AS value`)).rows;
    expect({ during, after }).toEqual({ during: { value: expected }, after: { value: '0' } });
  });
});
