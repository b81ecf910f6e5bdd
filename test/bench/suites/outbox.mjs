// Jobs sent in a PostgreSQL transaction: the `outbox` option, against an explicit outbox and graphile-worker, and
// its adapters against those of the last release.
import pg from 'pg';
// Imported by path, because the index of @trunkline/test-support needs Jest.
import { postgresFolder } from '../../../libs/test-support/dist/postgres-folder.js';
import { startPostgres } from '../../../libs/test-support/dist/servers/postgres-server.js';
import { LAST_RELEASE, whyUnavailable } from '../../upgrade/release.mjs';
import { bundledPrograms } from '../lib/job-systems.mjs';
import { Role, median, scaled } from '../lib/measure.mjs';
import { installPrisma } from '../lib/prisma-client.mjs';
import { isAvailable } from '../lib/report.mjs';
import { startBroker } from '../lib/servers.mjs';

const SYSTEMS = ['option', 'explicit', 'graphile'];
const LOADS = [
  { load: 'latency', name: 'commit to handler, p50', unit: 'ms', goal: { atMost: 3, aim: 1.5 } },
  { load: 'throughput', name: 'jobs with eight writers', unit: '/s', goal: { atLeast: 0.85, aim: 1 } },
];

const ADAPTER_GOALS = { latency: { atMost: 1.05, aim: 1 }, throughput: { atLeast: 0.95, aim: 1 } };
/** Short rounds let both versions see the same load of the machine. */
const ADAPTER_ROUNDS = { durationMs: 700, warmUp: 8, perRun: 4 };

const whyNoPostgres = () => (postgresFolder() === undefined ? 'PostgreSQL is not installed' : undefined);

async function createDatabase(serverUrl, name) {
  const admin = new pg.Client({ connectionString: serverUrl });
  await admin.connect();
  await admin.query(`CREATE DATABASE ${name}`).finally(() => admin.end());
  return new URL(name, serverUrl).href;
}

/** Each role's median. The roles alternate, and each run begins with another one. */
async function measure(roles, runs, request) {
  const results = roles.map(() => []);
  for (let run = 0; run < runs; run++) {
    for (const step of roles.keys()) {
      const index = (run + step) % roles.length;
      results[index].push(await roles[index].request(request));
    }
  }
  return results.map(median);
}

export async function outboxSuite(report, runs, options) {
  if (!isAvailable('outbox', whyNoPostgres())) return;
  const durationMs = scaled(2_500, options);
  const postgres = await startPostgres();
  const broker = await startBroker('os');
  const roles = [];
  try {
    for (const system of SYSTEMS)
      roles.push(
        new Role('outbox.mjs', { system, url: await createDatabase(postgres.url, system), port: broker.port }),
      );
    await Promise.all(roles.map((role) => role.next()));
    await measure(roles, 2, { load: 'throughput', durationMs }); // warm-up
    for (const { load, goal, ...row } of LOADS) {
      const [ours, explicit, graphile] = await measure(roles, runs, { load, durationMs });
      report.add({ ...row, ours, yardstickName: 'an outbox with wake()', yardstick: explicit, goal });
      report.add({ ...row, ours, yardstickName: 'graphile-worker', yardstick: graphile });
    }
    const [ours] = await measure([roles[0]], 1, { load: 'idle', durationMs: 4 * durationMs });
    const limit = { yardstickName: 'one a second', yardstick: 1, goal: { atMost: 15, aim: 5 } };
    report.add({ name: 'statements of an idle relay', unit: '/s', ours, ...limit });
  } finally {
    await Promise.all(roles.map((role) => role.stop()));
    await broker.stop();
    await postgres.close();
  }
}

export async function ormAdaptersSuite(report, runs, options) {
  if (!isAvailable('orm-adapters', whyNoPostgres() ?? whyUnavailable())) return;
  const durationMs = scaled(ADAPTER_ROUNDS.durationMs, options);
  const programs = {
    current: await bundledPrograms().role('outbox.mjs'),
    released: await bundledPrograms(LAST_RELEASE).role('outbox.mjs'),
  };
  const prismaFolder = installPrisma();
  const postgres = await startPostgres();
  const broker = await startBroker('os');
  const roles = [];
  const stopRoles = () => Promise.all(roles.splice(0).map((role) => role.stop()));
  try {
    for (const orm of ['TypeORM', 'Prisma']) {
      for (const [version, program] of Object.entries(programs)) {
        const url = await createDatabase(postgres.url, `${orm.toLowerCase()}_${version}`);
        roles.push(new Role(program, { system: 'adapter', version, orm, url, port: broker.port, prismaFolder }));
      }
      await Promise.all(roles.map((role) => role.next()));
      await measure(roles, ADAPTER_ROUNDS.warmUp, { load: 'throughput', durationMs });
      for (const { load, name, unit } of LOADS) {
        const [ours, yardstick] = await measure(roles, runs * ADAPTER_ROUNDS.perRun, { load, durationMs });
        report.add({
          name,
          unit,
          mode: orm,
          ours,
          yardstickName: LAST_RELEASE,
          yardstick,
          goal: ADAPTER_GOALS[load],
        });
      }
      await stopRoles();
    }
  } finally {
    await stopRoles();
    await broker.stop();
    await postgres.close();
  }
}
