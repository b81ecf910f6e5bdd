// How many requests a provider refuses, and how much of its capacity is used, while three workers share its limit.
import { setTimeout as sleep } from 'node:timers/promises';
import { Role, runRole, scaled } from '../lib/measure.mjs';
import { startMockProvider } from '../lib/mock-provider.mjs';
import { isAvailable } from '../lib/report.mjs';
import { DEFAULT_FLUSH, SYNC_ALWAYS, startBroker, startRedis, whyNoRedis } from '../lib/servers.mjs';

const PROVIDER = { tokensPerMinute: 1_000_000 };
const QUEUES = [
  { name: 'cheap', tokensMin: 10, tokensMax: 500 },
  { name: 'expensive', tokensMin: 500, tokensMax: 5_000 },
];
const WORKERS = 3;
/** Two of the provider's windows. Any other length would credit workers that use up each window at its start. */
const MEASURED_MS = 120_000;
/** Each queue's backlog alone outlasts the run by this long, which covers the start of the workers. */
const SPARE_BACKLOG_MS = 30_000;
const LOADS = [{ name: 'steady' }, { name: 'crashes', hasCrashes: true }];
const FIGURES = {
  refused: { name: 'requests refused', yardstick: 1, goal: { atMost: 1 } },
  used: { name: 'capacity used', yardstick: 90, goal: { atLeast: 1 } },
  expensive: { name: "the expensive queue's tokens" },
};

export async function providerLimitsSuite(report, _runs, options) {
  const engines = ['broker', 'redis'].filter(
    (engine) => engine === (options.engine ?? engine) && (engine === 'broker' || isAvailable('Redis', whyNoRedis())),
  );
  const withPolicy = (policy) => engines.map((system) => ({ system, policy }));
  const bullMq = engines.includes('redis') ? [{ system: 'redis', policy: 'BullMQ' }] : [];
  for (const load of LOADS) {
    const measuredMs = scaled(MEASURED_MS, options, 3_000);
    // The systems of a round run together, because they mostly wait for the provider.
    for (const round of [withPolicy('limit'), [...withPolicy('RetryLater'), ...bullMq]]) {
      const selected = round.filter(({ policy }) => options.isLoadSelected(`${load.name} ${policy}`));
      const results = await Promise.all(selected.map((system) => measure(system, { ...load, measuredMs })));
      for (const [at, system] of selected.entries()) addRows(report, load, system, results[at]);
    }
  }
}

function addRows(report, load, { system, policy }, result) {
  for (const [field, { name, yardstick, goal }] of Object.entries(FIGURES)) {
    const judged = policy === 'limit' && goal && { yardstickName: 'limit', yardstick, goal };
    const mode = `${policy}, ${system}`;
    report.add({ name: `${load.name}: ${name}`, mode, unit: '%', ours: result[field], ...judged });
  }
}

async function measure({ system, policy }, { measuredMs, hasCrashes }) {
  const provider = await startMockProvider(PROVIDER);
  const server = await (system === 'broker' ? startBroker(DEFAULT_FLUSH) : startRedis(SYNC_ALWAYS));
  const queues = QUEUES.map((queue) => {
    const meanTokens = (queue.tokensMin + queue.tokensMax) / 2;
    return { ...queue, jobs: Math.ceil(tokensIn(measuredMs + SPARE_BACKLOG_MS) / meanTokens) };
  });
  const common = { ...PROVIDER, system, policy, queues, port: server.port, providerUrl: provider.url };
  const workers = [];
  try {
    await runRole('provider-client.mjs', { ...common, role: 'producer' });
    while (workers.length < WORKERS) workers.push(new Role('provider-client.mjs', { ...common, role: 'worker' }));
    await Promise.all(workers.map((worker) => worker.next()));
    await Promise.all([sleep(measuredMs), hasCrashes && crash(workers[0], server, measuredMs / 3)]);
    return figuresOf(provider.requests, measuredMs);
  } finally {
    await Promise.all(workers.map((worker) => worker.stop()));
    provider.stop();
    await server.stop();
  }
}

async function crash(worker, server, intervalMs) {
  await sleep(intervalMs);
  await worker.stop('SIGKILL');
  await sleep(intervalMs);
  await server.crashAndRestart();
}

const tokensIn = (ms) => (PROVIDER.tokensPerMinute * ms) / 60_000;
const tokensOf = (requests) => requests.reduce((sum, { tokens }) => sum + tokens, 0);

/** The measured time starts with the first request. The capacity includes the time in which the server was down. */
function figuresOf(all, measuredMs) {
  const requests = all.filter(({ atMs }) => atMs < all[0].atMs + measuredMs);
  const accepted = requests.filter(({ isRefused }) => !isRefused);
  return {
    refused: (100 * requests.filter(({ isRefused }) => isRefused).length) / requests.length,
    used: (100 * tokensOf(accepted)) / tokensIn(measuredMs),
    expensive: (100 * tokensOf(accepted.filter(({ queue }) => queue === 'expensive'))) / tokensOf(accepted),
  };
}
