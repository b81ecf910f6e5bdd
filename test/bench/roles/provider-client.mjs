// Fills two queues with requests for the mock provider, or works on both. `policy` is how a worker keeps to the
// provider's limit: `limit`, `RetryLater` or `BullMQ`.
import { RetryLater, SlowDown, json, limit, queue } from '@trunkline/bus';
import { Queue, Worker } from 'bullmq';
import { createBus } from '../lib/create-bus.mjs';
import { args, sendToParent, timeOperations } from '../lib/measure.mjs';

const CONCURRENCY = 4;
/** Its multiples, modulo 1, spread the costs evenly and in the same order in every run. */
const GOLDEN_RATIO = (1 + Math.sqrt(5)) / 2;

const { role, policy, queues, providerUrl, tokensPerMinute, ...address } = args();
const connection = { host: '127.0.0.1', port: address.port, maxRetriesPerRequest: null };

/** Resolves with the provider's Retry-After in ms, or with undefined if it has accepted the request. */
async function callProvider(name, { tokens }) {
  const response = await fetch(`${providerUrl}/?queue=${name}&tokens=${tokens}`);
  await response.arrayBuffer();
  return response.status === 429 ? 1e3 * Number(response.headers.get('retry-after')) : undefined;
}

function fill({ jobs, tokensMin, tokensMax }, enqueue) {
  const tokensOf = (index) => Math.round(tokensMin + ((index * GOLDEN_RATIO) % 1) * (tokensMax - tokensMin));
  return timeOperations(jobs, 200, (index) => enqueue({ tokens: tokensOf(index) }));
}

async function startTrunkline() {
  const bus = createBus(address);
  const Model = limit('model', { perMs: 60_000, cost: tokensPerMinute });
  const rate = policy === 'limit' && { rate: { limit: Model, cost: ({ tokens }) => tokens } };
  const contracts = new Map(queues.map((load) => [queue(load.name, json()), load]));
  for (const contract of role === 'worker' ? contracts.keys() : []) {
    const handle = async (job) => {
      const waitMs = await callProvider(contract.name, job);
      if (waitMs !== undefined) throw policy === 'limit' ? new SlowDown(waitMs) : new RetryLater(waitMs);
    };
    bus.work(contract, handle, { concurrency: CONCURRENCY, ...rate });
  }
  await bus.start();
  if (role === 'worker') return;
  for (const [contract, load] of contracts) await fill(load, (job) => bus.enqueue(contract, job));
}

/** BullMQ's limiter counts the jobs of one queue. Each queue gets an equal part of the tokens, at its mean cost. */
async function startBullMq(load) {
  const jobs = new Queue(load.name, { connection }).on('error', () => {});
  if (role !== 'worker') return void (await fill(load, (job) => jobs.add('request', job)));
  const meanTokens = (load.tokensMin + load.tokensMax) / 2;
  const limiter = { max: Math.floor(tokensPerMinute / 60 / queues.length / meanTokens), duration: 1_000 };
  const handle = async ({ data }) => {
    const waitMs = await callProvider(load.name, data);
    if (waitMs === undefined) return;
    await jobs.rateLimit(waitMs);
    throw Worker.RateLimitError();
  };
  const worker = new Worker(load.name, handle, { connection, concurrency: CONCURRENCY, limiter });
  await worker.on('error', () => {}).waitUntilReady();
}

await (policy === 'BullMQ' ? Promise.all(queues.map(startBullMq)) : startTrunkline());
sendToParent('up');
