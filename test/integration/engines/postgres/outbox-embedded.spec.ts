import { cpSync, mkdtempSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { expect, it } from '@jest/globals';
import { Bus, type BusEngine } from '@trunkline/bus';
import { embedded } from '@trunkline/engine-embedded';
import { kafka } from '@trunkline/engine-kafka';
import { memory } from '@trunkline/engine-memory';
import { redis } from '@trunkline/engine-redis';
import { nodeClock, nodeRandom } from '@trunkline/platform';
import { PostgresOutbox, pgTransactions } from '@trunkline/postgres';
import { describeUnless, freePort, startBrokerProcess, until, whyLeftOut } from '@trunkline/test-support';
import { Database, Events, WAIT_MS } from './outbox-option-fixture.js';
import { SkippingClock } from './skipping-clock.js';

// Each writer closes before the next bus is created, so that the buses know as little of each other as two processes do.
describeUnless(whyLeftOut('postgresql'), 'an outbox table that engines in several processes share', () => {
  const db = new Database();
  const clock = new SkippingClock();

  function newDirectory() {
    const path = mkdtempSync(join(tmpdir(), 'trunkline-outbox-'));
    db.open.push({ close: () => rmSync(path, { recursive: true, force: true }) });
    return path;
  }
  function create(engine: BusEngine) {
    const bus = new Bus({ service: 'shop', engine, clock: nodeClock, random: nodeRandom });
    const outbox = new PostgresOutbox({ bus, transaction: pgTransactions(db.pool), clock });
    db.open.push(bus, outbox);
    return { bus, outbox };
  }
  async function leaveRow(engine: BusEngine, payload: string, { starts = true } = {}) {
    const { bus, outbox } = create(engine);
    if (starts) await bus.start();
    await outbox.publish(db.pool, Events, payload);
    await bus.close();
  }
  /** Resolves with the payloads that the engine's relay has sent before a row of its own. */
  async function relay(engine: BusEngine) {
    const { bus, outbox } = create(engine);
    const seen: string[] = [];
    bus.subscribe(Events, (payload) => void seen.push(payload));
    await bus.start();
    await outbox.publish(db.pool, Events, 'own');
    outbox.start();
    await until('its own row has arrived', () => seen.includes('own'), WAIT_MS);
    return { bus, seen };
  }

  it.each([
    ['a data directory', () => embedded({ dataDir: newDirectory() }), []],
    ['a broker in memory', () => embedded({ memory: true }), ['memory engine', 'broker in memory']],
    ['the memory engine', () => memory(), ['memory engine', 'broker in memory']],
  ])('%s leaves the rows of other servers', async (_, engine, expected) => {
    await leaveRow(kafka({ brokers: ['127.0.0.1:2'] }), 'earlier release', { starts: false });
    await db.pool.query(`UPDATE trunkline_outbox SET headers = regexp_replace(headers, '(to:kafka:\\w+)/\\w+', '\\1')`);
    await leaveRow(memory(), 'memory engine');
    await leaveRow(kafka({ brokers: ['127.0.0.1:2'] }), 'kafka', { starts: false });
    await leaveRow(redis({ url: 'redis://127.0.0.1:2' }), 'redis', { starts: false });
    await leaveRow(embedded({ dataDir: newDirectory() }), 'directory');
    await leaveRow(embedded({ dataDir: newDirectory() }), 'directory before its start', { starts: false });
    await leaveRow(embedded({ memory: true }), 'broker in memory');
    expect((await relay(engine())).seen).toEqual(['earlier release', ...expected, 'own']);
  });

  it.each([
    ['a broker', {}],
    ['a cluster', { nodes: 3 }],
  ])('the directory of %s keeps its rows across a restart', async (_, options) => {
    const dataDir = newDirectory();
    await leaveRow(embedded({ ...options, dataDir }), 'before the start', { starts: false });
    await leaveRow(embedded({ ...options, dataDir }), 'running');
    expect((await relay(embedded({ ...options, dataDir }))).seen).toEqual(['before the start', 'running', 'own']);
  });

  it('a directory keeps its rows at another path', async () => {
    const [dataDir, restored] = [newDirectory(), newDirectory()];
    await leaveRow(embedded({ dataDir }), 'a');
    cpSync(dataDir, restored, { recursive: true });
    expect((await relay(embedded({ dataDir: restored }))).seen).toEqual(['a', 'own']);
  });

  it('a directory keeps its rows when it moves to a separate broker, and back', async () => {
    const [dataDir, port] = [newDirectory(), await freePort()];
    await leaveRow(embedded({ dataDir }), 'a');
    const broker = await startBrokerProcess(port, dataDir, { 'http.listener': 'off' });
    db.open.push({ close: () => broker.kill() });
    const { bus, seen } = await relay(kafka({ brokers: [`127.0.0.1:${port}`] }));
    expect(seen).toEqual(['a', 'own']);
    await db.relayed();
    await bus.close();
    await leaveRow(kafka({ brokers: [`127.0.0.1:${port}`] }), 'b');
    await broker.kill();
    expect((await relay(embedded({ dataDir }))).seen).toEqual(['b', 'own']);
  });

  it('does not report a row that a long transaction has just committed', async () => {
    await leaveRow(embedded({ dataDir: newDirectory() }), 'a', { starts: false });
    await db.pool.query(`UPDATE trunkline_outbox SET written_at = now() - interval '2 minutes'`);
    const bus = await db.startBus();
    await db.commit(() => bus.publish(Events, 'own'));
    await until('its own row is sent', async () => (await db.count()) === 1, WAIT_MS);
    expect({ status: bus.health().status, logged: db.logged }).toEqual({ status: 'up', logged: [] });
  });

  it('reports the rows of a deleted directory, with a statement that adopts them', async () => {
    const dataDir = newDirectory();
    await leaveRow(embedded({ dataDir }), 'a');
    rmSync(dataDir, { recursive: true });
    const { bus, seen } = await relay(embedded({ dataDir }));
    clock.skip(60_000);
    const reason = await until('health has the reason', () => bus.health().reason);
    await db.pool.query(reason.slice(reason.indexOf('UPDATE')));
    await until('the row has arrived, and health is up', () => seen.length === 2 && bus.health().status === 'up');
    expect(seen).toEqual(['own', 'a']);
  });
});
