// Runs every benchmark role with a tiny load against real servers. A role starts working when it is loaded, and several
// import packages dynamically, so running it is the only way to prove that its imports exist.
import assert from 'node:assert/strict';
import { readdirSync } from 'node:fs';
// Imported by path, because the index of @trunkline/test-support needs Jest.
import { postgresFolder } from '../../libs/test-support/dist/postgres-folder.js';
import { startRedisSentinel } from '../../libs/test-support/dist/redis-sentinel.js';
import { startPostgres } from '../../libs/test-support/dist/servers/postgres-server.js';
import { countConnections } from '../bench/lib/connections.mjs';
import { createTopic } from '../bench/lib/kafka-wire.mjs';
import { Role } from '../bench/lib/measure.mjs';
import { hasRedis, startBroker, startRedis } from '../bench/lib/servers.mjs';

const LOAD = { count: 20, warm: 5, inFlight: 2 };
const JOBS = { jobs: 20, warm: 5, concurrency: 2 };
const ONE_JOB = { count: 10, warm: 2, extraWarm: 2 };

/** The roles that have been started. */
const covered = new Set();

/** The servers, roles and files of one check, which are all removed when it ends. */
class Fixture {
  #cleanups = [];

  async broker(...topics) {
    const broker = await startBroker('os', { 'group.initial.rebalance.delay.ms': 0 });
    this.#cleanups.push(() => broker.stop());
    for (const topic of topics) await createTopic(broker.port, topic);
    return broker;
  }

  async redis() {
    const redis = await startRedis();
    this.#cleanups.push(() => redis.stop());
    return redis;
  }

  async sentinel() {
    const group = await startRedisSentinel();
    this.#cleanups.push(() => group.close());
    return group;
  }

  async postgres() {
    const postgres = await startPostgres();
    this.#cleanups.push(() => postgres.close());
    return postgres;
  }

  /** Starts a role and waits for its first message. */
  async start(file, args) {
    covered.add(file);
    const role = new Role(file, args);
    this.#cleanups.push(() => role.stop());
    return { role, message: await role.next() };
  }

  /** Runs a role and asserts that it reports a positive number in `field`. */
  async measure(file, args, field) {
    const { role, message } = await this.start(file, args);
    await role.stop();
    assertPositive(message, field);
  }

  async close() {
    for (const cleanUp of this.#cleanups.toReversed()) await cleanUp();
  }
}

function assertPositive(message, field) {
  assert.ok(Number.isFinite(message[field]) && message[field] > 0, `no ${field} in ${JSON.stringify(message)}`);
}

async function rawProtocol(fixture) {
  const { port } = await fixture.broker('ingest', 'batches');
  const ingest = { topic: 'ingest', window: 1, ms: 20, size: 1_024 };
  await fixture.measure('raw-ingest.mjs', { ...ingest, port, partitions: 1 }, 'mbPerSecond');
  await fixture.measure('raw-fetch.mjs', { ...ingest, port }, 'mbPerSecond');
  const cluster = { ...ingest, leaders: [port], connections: 1, records: 1 };
  await fixture.measure('cluster-ingest.mjs', cluster, 'mbPerSecond');
  assert.deepEqual((await fixture.start('memory-toucher.mjs', { bytes: 0 })).message, { bytes: 0 });
  await fixture.measure('kafka-client.mjs', { port, topic: 'batches', batches: 2, inFlight: 2 }, 'consumeMbPerSecond');
}

async function library(fixture) {
  const { port, pid } = await fixture.broker();
  const server = await fixture.start('library-server.mjs', { port, ...JOBS });
  await fixture.measure('library-client.mjs', { port, workload: 'jobs', ...LOAD }, 'perSecond');
  assertPositive(await server.role.next(), 'perSecond');
  await fixture.measure('one-job.mjs', { port, system: 'trunkline', ...ONE_JOB }, 'later');
  const delayed = await fixture.start('delayed-jobs.mjs', { port, brokerPid: pid, count: 5, delayMs: 50, windowMs: 5 });
  assert.ok(Number.isFinite(delayed.message.lateMs.p99));
  const timed = { port, system: 'broker', durationsMs: [1, 1], workers: 1, settleMs: 0 };
  await fixture.measure('timed-jobs.mjs', timed, 'seconds');
  const tracked = { port, system: 'broker', tracked: true, jobs: 10, warm: 0 };
  await fixture.measure('job-queue.mjs', { ...tracked, role: 'producer' }, 'perSecond');
  await fixture.measure('job-queue.mjs', { ...tracked, role: 'reader' }, 'p50');
  assert.equal((await fixture.start('stuck-worker.mjs', { port, system: 'broker' })).message, 'up');
  for (const pattern of ['topic', 'queue', 'call']) {
    const { role } = await fixture.start('round-trips.mjs', { port: (await fixture.broker()).port, pattern });
    assertPositive(await role.request({ sendMs: 20 }), 'perSecond');
  }
  const payload = { id: 1, email: 'a', total: 1, isPaid: true, address: { city: 'b', street: 'c' } };
  const coded = { port: (await fixture.broker()).port, pattern: 'topic', codec: 'dto', payload };
  assertPositive(await (await fixture.start('codec-round-trips.mjs', coded)).role.request({ sendMs: 20 }), 'perSecond');
  const scraped = await fixture.start('scraped-round-trips.mjs', {
    port,
    pattern: 'queue',
    kind: 'resize',
    prefix: 'scraped',
  });
  assertPositive(await scraped.role.request({ sendMs: 20 }), 'perSecond');
}

async function calls(fixture) {
  const { port } = await fixture.broker();
  await fixture.start('overloaded-call.mjs', { port, role: 'responder', slots: 1, runMs: 10 });
  const load = { perSecond: 200, timeoutMs: 500, warmUpMs: 0, measuredMs: 500 };
  await fixture.measure('overloaded-call.mjs', { port, role: 'caller', ...load }, 'successesPerSecond');
  const { role } = await fixture.start('idle-service.mjs', { port, calls: ['idle.call'], topics: ['idle.topic'] });
  assert.equal(await role.request('wait until up'), 'up');
  const backlog = await fixture.start('backlog-service.mjs', { port, topics: ['backlog'], handlerMs: 1 });
  assert.equal(await backlog.role.request('count'), 0);
}

async function jobs(fixture) {
  const { port } = await fixture.broker();
  await fixture.measure('job-app.mjs', { port, queues: 2, schedules: 1, isFirstStart: true }, 'startMs');
  await fixture.measure('paced-jobs.mjs', { port, perSecond: 200, count: 5, warm: 2 }, 'toHandlerUs');
  const { role: worker } = await fixture.start('failover-worker.mjs', { port });
  const backlog = { port, tracked: true, partitions: 1, jobs: 500, warm: 0 };
  await fixture.measure('job-queue.mjs', { ...backlog, role: 'producer' }, 'perSecond');
  assert.equal(await worker.request({ action: 'resume' }), 'working');
  assertPositive(await worker.request({ action: 'measure', killedAtMs: Date.now() }), 'seconds');
  const queues = [{ name: 'pages', jobs: 2, tokensMin: 1, tokensMax: 2 }];
  const limited = { port, role: 'producer', policy: 'limit', queues, tokensPerMinute: 60 };
  assert.equal((await fixture.start('provider-client.mjs', limited)).message, 'up');
}

async function tenantsAndSets(fixture) {
  const { port } = await fixture.broker();
  const tenants = { port, tenants: 10, hasLimits: true, jobs: 200, warm: 5 };
  await fixture.measure('tenant-jobs.mjs', { ...tenants, role: 'producer' }, 'perSecond');
  await fixture.measure('tenant-jobs.mjs', { ...tenants, role: 'worker' }, 'perSecond');
  await fixture.measure('tenant-jobs.mjs', { port, role: 'producer', tenants: 1, jobs: 5_000, warm: 0 }, 'perSecond');
  await fixture.measure('tenant-probe.mjs', { port, backlog: 5_000, probes: 1 }, 'slowestMs');
  const set = { port, set: 'smoke', jobs: 20 };
  const { role: worker } = await fixture.start('job-set.mjs', { ...set, role: 'worker' });
  await fixture.measure('job-set.mjs', { ...set, role: 'producer' }, 'lastMb');
  assertPositive(await worker.next(), 'perSecond');
}

async function schedulesAndWatchers(fixture) {
  const { port } = await fixture.broker();
  const schedules = { port, schedules: 4, duePerSecond: 2, dueSeconds: 1 };
  const { role: worker } = await fixture.start('stored-schedules.mjs', { ...schedules, role: 'worker' });
  const { role: setter } = await fixture.start('stored-schedules.mjs', { ...schedules, role: 'setter' });
  await setter.request('make due');
  const watched = { port, jobs: 2, rows: 2, intervalMs: 1 };
  const { role: emitter } = await fixture.start('watched-jobs.mjs', { ...watched, role: 'worker' });
  const gateway = await fixture.start('watched-jobs.mjs', { ...watched, role: 'gateway' });
  const { role: browsers } = await fixture.start('browsers.mjs', { ...watched, ...gateway.message });
  assert.ok(countConnections(gateway.role.pid, port) > 0, 'the gateway has no connection to the broker');
  assert.equal(countConnections(browsers.pid, gateway.message.httpPort), watched.jobs);
  await emitter.request('emit');
  assertPositive(await browsers.next(), 'p99');
  assert.ok(Number.isFinite((await worker.next()).latestMs));
}

async function transactionsAndTables(fixture) {
  const { port } = await fixture.broker();
  const window = { warmMs: 0, measureMs: 100 };
  await fixture.measure('transform.mjs', { port, name: 'copy', recordsPerTransaction: 2, ...window }, 'perSecond');
  await fixture.measure('transactional-handler.mjs', { port, name: 'bank', backlog: 2_000, ...window }, 'perSecond');
  const table = { port, server: 'broker', keys: 5, updates: 5 };
  await fixture.measure('table.mjs', { ...table, action: 'write' }, 'compactedMs');
  await fixture.measure('table.mjs', { ...table, action: 'load' }, 'loadMs');
  await fixture.measure('console-search.mjs', { port, action: 'fill', count: 20 }, 'perSecond');
  await fixture.measure('console-search.mjs', { port, action: 'consume', count: 20 }, 'ms');
  const flow = { port, name: 'flow', workload: 'follow-up', isOn: true, inFlight: 2 };
  const { role } = await fixture.start('telemetry.mjs', flow);
  assert.ok((await role.request({ count: 10 })).perSecond > 0);
  const app = await fixture.start('starting-app.mjs', { port });
  assert.equal(await app.role.request('start'), 'done');
  const kinds = await fixture.start('event-kinds.mjs', { port, kinds: 10, inFlight: 2 });
  assert.ok((await kinds.role.request({ count: 20 })).perSecond > 0);
}

async function redisPeers(fixture) {
  if (!hasRedis()) {
    for (const file of ['nest-transport.mjs', 'bullmq.mjs', 'replicated-jobs.mjs']) covered.add(file);
    return { skipped: 'redis-server is not installed' };
  }
  const { port } = await fixture.redis();
  await fixture.start('nest-transport.mjs', { transport: 'redis', role: 'server', port });
  const caller = await fixture.start('nest-transport.mjs', { transport: 'redis', role: 'client', port });
  assert.equal((await caller.role.request(LOAD)).count, LOAD.count);
  assert.equal((await caller.role.request({ count: 3, perSecond: 200 })).count, 3);
  const timeLimited = await caller.role.request({ count: 1_000_000, inFlight: 1, maxMs: 20 });
  assert.ok(timeLimited.count < 1_000_000, 'the time limit did not end the load');
  const worker = await fixture.start('bullmq.mjs', { role: 'worker', port, name: 'smoke', ...JOBS });
  await fixture.measure('bullmq.mjs', { role: 'producer', port, name: 'smoke', ...JOBS, inFlight: 2 }, 'perSecond');
  assertPositive(await worker.role.next(), 'perSecond');
  await fixture.measure('one-job.mjs', { port, system: 'bullmq', ...ONE_JOB }, 'later');
  await fixture.measure('job-app.mjs', { port, system: 'bullmq', queues: 2, schedules: 1 }, 'startMs');
  const { address } = await fixture.sentinel();
  const replicated = await fixture.start('replicated-jobs.mjs', { address, waitForReplicas: true, inFlight: 2 });
  assertPositive(await replicated.role.request({ count: 20 }), 'perSecond');
}

async function outbox(fixture) {
  covered.add('outbox.mjs');
  if (postgresFolder() === undefined) return { skipped: 'PostgreSQL is not installed' };
  const [{ port }, { url }] = [await fixture.broker(), await fixture.postgres()];
  const { role } = await fixture.start('outbox.mjs', { system: 'option', url, port });
  assert.ok((await role.request({ load: 'throughput', durationMs: 100 })) > 0);
}

const withFixture = (check) => async () => {
  const fixture = new Fixture();
  try {
    return await check(fixture);
  } finally {
    await fixture.close();
  }
};

function checkCoverage() {
  // bench.mjs runs these through their suites.
  for (const role of ['in-flight', 'everyday', 'job-operations', 'cold-start', 'mock-network.mjs', 'duckdb-query.mjs'])
    covered.add(role);
  const missing = readdirSync(new URL('../bench/roles/', import.meta.url)).filter((file) => !covered.has(file));
  assert.ok(missing.length === 0, `test/smoke/roles.mjs did not run ${missing.join(', ')}`);
}

export const roleChecks = [
  ['the protocol roles report results', withFixture(rawProtocol)],
  ['the library roles report results', withFixture(library)],
  ['the call roles report results', withFixture(calls)],
  ['the job roles report results', withFixture(jobs)],
  ['the tenant and set roles report results', withFixture(tenantsAndSets)],
  ['the schedule and watcher roles report results', withFixture(schedulesAndWatchers)],
  ['the transaction, table and telemetry roles report results', withFixture(transactionsAndTables)],
  ['the Redis, Nest transport and BullMQ roles report results', withFixture(redisPeers)],
  ['the outbox role reports results', withFixture(outbox)],
  ['every role has been run', checkCoverage],
];
