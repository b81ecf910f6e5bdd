// Queues with default settings on the broker and on Redis: empty jobs, and a killed worker.
import { setTimeout as sleep } from 'node:timers/promises';
import { againstBullMq, againstRelease, compareJobs } from '../lib/compare-jobs.mjs';
import { EMPTY_JOBS_GOAL } from '../lib/goals.mjs';
import { RUN_TIMEOUT_MS } from '../lib/job-systems.mjs';
import { nowMs, scaled } from '../lib/measure.mjs';
import { DEFAULT_FLUSH } from '../lib/servers.mjs';

const EMPTY_JOBS = 100_000;
const UNTRACKED = [againstBullMq(EMPTY_JOBS_GOAL), againstRelease({ atLeast: 0.9 })];
/** Each load has its name for `--load`, the options of the role, and its rows. */
const EMPTY_LOADS = [
  { name: 'plain', args: {}, rows: [{ name: 'empty jobs', against: UNTRACKED }] },
  { name: 'keys', args: { keys: 1_000 }, rows: [{ name: 'empty jobs with 1,000 keys', against: UNTRACKED }] },
  {
    name: 'tracked',
    args: { tracked: true },
    rows: [
      { name: 'empty tracked jobs', engine: 'broker', against: [againstBullMq({ atLeast: 3.5, aim: 6 })] },
      { name: 'empty tracked jobs', engine: 'redis', against: [againstBullMq({ atLeast: 2, aim: 4 })] },
    ],
  },
];
const HEADLINE_LOAD = { ...EMPTY_LOADS[0], rows: [{ name: 'empty jobs', against: [againstBullMq(EMPTY_JOBS_GOAL)] }] };

const sizeOf = (options) => ({ jobs: scaled(EMPTY_JOBS, options, 10), warm: scaled(EMPTY_JOBS, options) });

function jobsPerSecond(system, load) {
  const file = system.engine === 'bullmq' ? 'bullmq.mjs' : 'job-queue.mjs';
  const args = { ...load, name: 'bench', concurrency: 50, inFlight: 64 };
  return system.withServer(async (site) => {
    const { role: worker } = await site.start(file, { ...args, role: 'worker' });
    const [worked] = await Promise.all([worker.next(RUN_TIMEOUT_MS), site.run(file, { ...args, role: 'producer' })]);
    return worked;
  });
}

/** The headline set measures only the first load, on the broker and against BullMQ. */
export async function emptyJobsSuite(report, runs, options) {
  const size = sizeOf(options);
  const loads = options.headline ? [HEADLINE_LOAD] : EMPTY_LOADS;
  // BullMQ has no keys and always tracks its jobs, so its results serve every load.
  const bullMqResults = [];
  for (const { args, rows } of loads.filter(({ name }) => options.isLoadSelected(name))) {
    let run = 0;
    await compareJobs(report, runs, options, {
      engines: options.headline ? ['broker'] : undefined,
      rows: rows.map((row) => ({ ...row, unit: 'jobs/s', field: 'perSecond' })),
      async measure(system) {
        if (system.engine !== 'bullmq') return jobsPerSecond(system, { ...size, ...args });
        return (bullMqResults[run++] ??= await jobsPerSecond(system, size));
      },
    });
  }
}

/** Like for like: both sides have default settings, give each job an id, and keep finished jobs. */
export function trackedJobsSuite(report, runs, options) {
  const load = { ...sizeOf(options), tracked: true, keepsFinished: true };
  return compareJobs(report, runs, options, {
    brokers: [{ flush: DEFAULT_FLUSH }, { flush: 'os' }, { flush: DEFAULT_FLUSH, isCluster: true }],
    rows: [{ name: 'empty tracked jobs', unit: 'jobs/s', field: 'perSecond', against: [againstBullMq()] }],
    measure: (system) => jobsPerSecond(system, load),
  });
}

function takeover(system) {
  return system.withServer(async (site) => {
    const { role: victim } = await site.start('stuck-worker.mjs');
    await victim.request('enqueue');
    const { role: survivor } = await site.start('stuck-worker.mjs');
    await sleep(1_000);
    const killedMs = nowMs();
    await Promise.all([victim.stop(), survivor.next()]);
    return { seconds: (nowMs() - killedMs) / 1e3 };
  });
}

export function killedWorkerSuite(report, runs, options) {
  const against = [againstBullMq({ atMost: 0.25, aim: 0.1 })];
  const rows = [{ name: "a killed worker's job starts elsewhere", unit: 's', field: 'seconds', against }];
  return compareJobs(report, runs, options, { rows, measure: takeover, isConcurrent: true });
}
