// A million waiting jobs and 100,000 delayed ones, each against a tenth as many.
import { LAST_RELEASE } from '../../upgrade/release.mjs';
import { addedMb, againstLimit, againstTenth, compareJobs } from '../lib/compare-jobs.mjs';
import { RUN_TIMEOUT_MS } from '../lib/job-systems.mjs';
import { residentMb, scaled } from '../lib/measure.mjs';

const WAITING_JOBS = 1_000_000;
const DELAYED_JOBS = 100_000;
/** The delayed jobs are due when a slow run has enqueued them all. */
const DELAY_MS_PER_JOB = 0.07;

/** Tracked jobs, each with its own key, wait behind a stuck worker, so that the server has to index them. */
function backlog(system, jobs) {
  const file = system.engine === 'bullmq' ? 'bullmq.mjs' : 'job-queue.mjs';
  const args = { name: 'bench', tracked: true, jobs, keys: jobs, warm: 0, concurrency: 50 };
  return system.withServer(async (site, server) => {
    const { role: stuck } = await site.start(file, { ...args, role: 'stuck' });
    const emptyMb = residentMb(server.pid);
    const sent = await site.run(file, { ...args, role: 'producer', inFlight: 1_000 });
    const lookups = await site.run(file, { ...args, role: 'reader', warm: 1_000 });
    const [serverMb, workerMb] = [server, stuck].map(({ pid }) => residentMb(pid));
    const { role: worker } = await site.start(file, { ...args, role: 'worker', jobs: jobs / 10 });
    const worked = await worker.next(RUN_TIMEOUT_MS);
    return {
      ...lookups,
      serverMb,
      workerMb,
      addedServerMb: addedMb(emptyMb, serverMb),
      enqueueSeconds: jobs / sent.perSecond,
      workSeconds: jobs / 10 / worked.perSecond,
    };
  });
}

export function backlogSuite(report, runs, options) {
  const jobs = 100 * scaled(WAITING_JOBS / 100, options, 10);
  const rows = [
    { name: "a process's first lookup", unit: 'ms', field: 'firstMs', against: [againstLimit(50, 5), againstTenth()] },
    { name: 'memory that it adds', unit: 'MB', field: 'firstMb', against: [againstLimit(20)] },
    { name: 'reader memory', unit: 'MB', field: 'residentMb', against: [againstTenth()] },
    { name: 'lookup by id, p50', unit: 'µs', field: 'p50', against: [againstTenth({ atMost: 2 })] },
    { name: 'server memory', unit: 'MB', field: 'serverMb', engine: 'broker', against: [againstLimit(250, 150)] },
    { name: 'server memory', unit: 'MB', field: 'serverMb', engine: 'redis', against: [] },
    { name: 'added server memory', unit: 'MB', field: 'addedServerMb', against: [againstTenth()] },
    { name: 'worker memory', unit: 'MB', field: 'workerMb', against: [againstTenth()] },
    { name: 'enqueueing them', unit: 's', field: 'enqueueSeconds', against: [againstTenth()] },
    { name: 'working the first 10 %', unit: 's', field: 'workSeconds', against: [againstTenth()] },
  ];
  return compareJobs(report, runs, options, {
    rows: rows.map((row) => ({ ...row, name: `${jobs.toLocaleString('en')} jobs: ${row.name}` })),
    measure: async (system) => ({ ...(await backlog(system, jobs)), tenth: await backlog(system, jobs / 10) }),
  });
}

function delayed(system, count) {
  return system.withServer(async (site, { pid }) => {
    const load = { count, delayMs: 1_000 + count * DELAY_MS_PER_JOB, windowMs: 0 };
    const { heldMb, early, ...times } = await site.run('delayed-jobs.mjs', { brokerPid: pid, ...load });
    if (early > 0) console.log(`${system.mode}: ${early} of ${count} delayed jobs ran before all were enqueued`);
    return { ...times, heldMb: addedMb(0, heldMb) };
  });
}

export function delayedGrowthSuite(report, runs, options) {
  const count = 10 * scaled(DELAYED_JOBS / 10, options);
  const rows = [
    ['enqueueing them', 'ms', 'enqueueMs'],
    ['added memory of server and worker', 'MB', 'heldMb'],
    ['working them once they are due', 'ms', 'workMs'],
  ].map(([name, unit, field]) => {
    return { name: `${count.toLocaleString('en')} delayed jobs: ${name}`, unit, field, against: [againstTenth()] };
  });
  return compareJobs(report, runs, options, {
    rows,
    peers: [LAST_RELEASE],
    measure: async (system) => ({ ...(await delayed(system, count)), tenth: await delayed(system, count / 10) }),
  });
}
