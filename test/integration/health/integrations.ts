import { mkdtemp, rename, rm, writeFile } from 'node:fs/promises';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { text, topic } from '@trunkline/bus';
import { claimCheck, folder } from '@trunkline/claims';
import type { Clock } from '@trunkline/kernel';
import { type Bus, Subscribe } from '@trunkline/nest';
import { VirtualClock, nodeClock } from '@trunkline/platform';
import { PostgresOutbox, handleConnectionErrors, pgTransactions } from '@trunkline/postgres';
import { schemaRegistry } from '@trunkline/schema-registry';
import { type PostgresServer, startPostgres } from '@trunkline/test-support';
import pg from 'pg';
import { MockRegistry } from '../../../libs/schema-registry/test/mock-registry.js';
import { startTcpRelay } from '../engines/outages/tcp-relay.js';
import { SkippingClock } from '../engines/postgres/skipping-clock.js';
import { HANDLING, SENDING, type Scene, type Situation, handler } from './scene.js';
import { operatorOf, startServer } from './servers.js';

const Orders = topic('orders', text(), { partitions: 1 });
const LARGE = 'x'.repeat(2_000_000);
const DAY_MS = 86_400_000;
const ORDER = { type: 'record', name: 'Order', fields: [{ name: 'id', type: 'string' }] };
const redis = { on: ['redis'] } as const;

let postgres: Promise<PostgresServer> | undefined;

export async function closePostgres(): Promise<void> {
  await (await postgres)?.close();
}

/** A database of its own, behind a relay that the case can cut. */
async function startDatabase(scene: Scene) {
  const url = new URL((await (postgres ??= startPostgres())).url);
  const name = scene.prefix.replace('.', '');
  const admin = new pg.Client({ connectionString: url.href });
  await admin.connect();
  await admin.query(`CREATE DATABASE ${name}`).finally(() => admin.end());
  const relay = await startTcpRelay(Number(url.port));
  scene.defer(() => relay.cut());
  const pool = new pg.Pool({ host: url.hostname, port: relay.port, user: url.username, database: name });
  handleConnectionErrors(pool);
  scene.defer(() => pool.end());
  const outboxOf = async (bus: Bus, clock: Clock = nodeClock) => {
    const outbox = new PostgresOutbox({ bus, transaction: pgTransactions(pool), clock });
    scene.defer(() => outbox.close());
    await pool.query(outbox.definition);
    return outbox;
  };
  return { pool, relay, outboxOf };
}

async function temporaryFolder(scene: Scene): Promise<string> {
  const root = await mkdtemp(join(tmpdir(), 'trunkline-health-'));
  scene.defer(() => rm(root, { recursive: true }));
  return join(root, 'payloads');
}

async function startRegistry(scene: Scene) {
  const registry = await new MockRegistry().start();
  scene.defer(() => registry.close());
  // Each contract has its own client, so none finds the schemas of another in its cache.
  const contract = (schema: object) =>
    topic('orders', schemaRegistry({ url: registry.url }).avro(schema), { partitions: 1 });
  return { registry, contract };
}

/** Situations of the outbox, a claim store and a schema registry. */
export const INTEGRATION_SITUATIONS: readonly Situation[] = [
  {
    name: "the outbox's database is unreachable",
    ...redis,
    roles: SENDING,
    async arrange(scene) {
      const { relay, outboxOf } = await startDatabase(scene);
      await scene.start([handler(Subscribe(Orders))]);
      (await outboxOf(scene.bus)).start();
      return { cause: /outbox.*ECONNREFUSED/, begin: () => relay.cut(), end: () => relay.restore() };
    },
  },
  {
    name: "the outbox's server is killed",
    ...redis,
    ownServer: {},
    roles: ['only sends'],
    async arrange(scene) {
      const { server } = scene;
      const { pool, outboxOf } = await startDatabase(scene);
      await scene.start([]);
      const outbox = await outboxOf(scene.bus);
      outbox.start();
      const begin = () => server.kill().then(() => outbox.publish(pool, Orders, 'order'));
      return { cause: server.address, begin, end: () => server.start() };
    },
  },
  {
    name: 'the outbox holds a row for a missing external topic',
    on: ['broker'],
    roles: SENDING,
    async arrange(scene) {
      const { pool, outboxOf } = await startDatabase(scene);
      await scene.start([handler(Subscribe(Orders))]);
      const outbox = await outboxOf(scene.bus);
      outbox.start();
      const { admin } = await operatorOf(scene.server, scene.defer);
      const begin = () => outbox.publish(pool, topic('ledger', text(), { external: true }), 'entry');
      return {
        cause: 'ledger does not exist',
        begin,
        end: () => admin.topics.create([{ name: `${scene.prefix}ledger` }]),
      };
    },
  },
  {
    name: "the outbox's oldest row has waited for stalledAfterMs",
    ...redis,
    roles: SENDING,
    async arrange(scene) {
      const { pool, outboxOf } = await startDatabase(scene);
      await scene.start([handler(Subscribe(Orders))]);
      const outbox = await outboxOf(scene.bus);
      const otherRelay = await pool.connect();
      scene.defer(() => otherRelay.release(true));
      await otherRelay.query(`SELECT pg_advisory_lock(1953656427, hashtext('trunkline_outbox'))`);
      outbox.start();
      return {
        cause: 'the outbox is stalled',
        begin: () => outbox.publish(pool, Orders, 'order'),
        end: () => otherRelay.query('SELECT pg_advisory_unlock_all()'),
        checkOptions: { stalledAfterMs: 500 },
      };
    },
  },
  {
    name: 'the outbox has rows without a relay',
    on: ['broker'],
    roles: SENDING,
    async arrange(scene) {
      const { pool, outboxOf } = await startDatabase(scene);
      const former = await startServer('redis');
      scene.defer(() => former.close());
      const writer = await scene.peer([], { engine: former.engine() });
      const left = await outboxOf(writer);
      await left.publish(pool, Orders, 'order');
      await left.close().then(() => writer.close());
      await scene.start([handler(Subscribe(Orders))]);
      const clock = new SkippingClock();
      const outbox = await outboxOf(scene.bus, clock);
      const skipping = setInterval(() => clock.skip(30_000), 500);
      scene.defer(() => clearInterval(skipping));
      const end = async () => await pool.query(/UPDATE.*/s.exec((await scene.check()).message!)![0]);
      return { cause: 'written by a bus on another server', begin: () => outbox.start(), end };
    },
  },
  {
    name: "the payload of an outbox's row has expired",
    ...redis,
    roles: SENDING,
    async arrange(scene) {
      const { pool, outboxOf } = await startDatabase(scene);
      const store = folder(await temporaryFolder(scene));
      const earlier = claimCheck({ store, retentionMs: DAY_MS, clock: new VirtualClock(Date.now() - 15 * DAY_MS) });
      const writer = await outboxOf(await scene.peer([], { claims: earlier }));
      await scene.start([handler(Subscribe(topic('others', text())))]);
      (await outboxOf(scene.bus)).start();
      const end = () => pool.query('DELETE FROM trunkline_outbox');
      return { cause: 'the claims option', begin: () => writer.publish(pool, Orders, LARGE), end };
    },
  },
  {
    name: 'the claim store is unavailable',
    ...redis,
    roles: HANDLING,
    async arrange(scene) {
      const path = await temporaryFolder(scene);
      await scene.start([handler(Subscribe(Orders))], () => ({ claims: claimCheck({ store: folder(path) }) }));
      const subscriber = scene.bus.handler(scene.bus.health().lanes[0]!.name)!;
      const begin = async () => {
        subscriber.pause();
        await scene.sender.publish(Orders, LARGE);
        await rename(path, `${path}.unmounted`);
        await writeFile(path, '');
        subscriber.resume();
      };
      return { cause: 'STORE_UNAVAILABLE', begin, end: () => rm(path).then(() => rename(`${path}.unmounted`, path)) };
    },
  },
  ...(
    [
      ['is unavailable', 503, 'HTTP 503'],
      ['rejects the login', 401, 'login was rejected'],
    ] as const
  ).flatMap(([what, status, cause]): Situation[] => [
    {
      name: `the schema registry ${what} when a message arrives`,
      ...redis,
      roles: ['only handles'],
      async arrange(scene) {
        const { registry, contract } = await startRegistry(scene);
        await scene.start([handler(Subscribe(contract(ORDER)))]);
        const Newer = contract({ ...ORDER, doc: 'a newer schema' });
        await scene.sender.prepared.create(Newer, { id: 'registers the schema' });
        const begin = () => ((registry.intercept = () => [status, {}]), scene.sender.publish(Newer, { id: 'a' }));
        return { cause, begin, end: () => (registry.intercept = undefined) };
      },
    },
    {
      name: `the schema registry ${what} at a send`,
      ...redis,
      roles: SENDING,
      async arrange(scene) {
        const { registry, contract } = await startRegistry(scene);
        await scene.start([handler(Subscribe(topic('others', text())))]);
        const begin = () => {
          registry.intercept = () => [status, {}];
          scene.sender.publish(contract(ORDER), { id: 'a' }).catch(() => {});
        };
        return { cause, begin, end: () => (registry.intercept = undefined) };
      },
    },
  ]),
  {
    name: "a received message's schema has a bad reference",
    ...redis,
    roles: ['only handles'],
    async arrange(scene) {
      const { registry, contract } = await startRegistry(scene);
      await scene.start([handler(Subscribe(contract(ORDER)))]);
      const references = [{ name: 'Money', subject: 'money', version: 1 }];
      const id = registry.register('other-value', { schema: JSON.stringify(ORDER), references });
      const value = Uint8Array.of(0, 0, 0, 0, id, 2, 0x61);
      const begin = () =>
        scene.sender.prepared.send([{ message: { channel: `${scene.prefix}orders`, value, headers: new Map() } }]);
      const end = () => registry.register('money', { schema: JSON.stringify({ ...ORDER, name: 'Money' }) });
      return { cause: 'money', begin, end };
    },
  },
];
