// A worker that kills its own process, at a request or once it has nothing left to do. It prints the jobs that it finishes.
import { writeSync } from 'node:fs';
import { RedeliverAfter } from '@trunkline/bus/engine';
import { kafka } from '@trunkline/engine-kafka';
import { waitFor } from '../../wait.mjs';
import { HOUR_MS } from '../additions/jobs.mjs';
import { setClock } from '../application.mjs';

const QUIET_MS = 2_000;

const { brokers, channel, nowMs, killedAt, after, failsBefore } = JSON.parse(process.argv[2]);
setClock(nowMs);
const kill = () => process.kill(process.pid, 'SIGKILL');
const engine = kafka({ brokers });
await engine.start();

const { cluster } = engine.native();
const request = cluster.request.bind(cluster);
cluster.request = (target, api, ...others) => {
  if (api.name !== killedAt) return request(target, api, ...others);
  return after === 'response' ? request(target, api, ...others).then(kill) : kill();
};

const group = `${channel}.workers`;
const lagAtStart = await engine.capabilities.lag(channel, group);
let finishedCount = 0;
let lastRunMs = Infinity;
const mode = { kind: 'group', group, leases: true };
const options = { channels: [channel], mode, order: 'key', concurrency: 200, from: 'earliest', isWork: true };
await engine.subscribe({ ...options, paused: killedAt !== undefined }, async ({ offset, attempt }) => {
  lastRunMs = performance.now();
  if (offset < failsBefore && offset % 10 !== 8) throw new RedeliverAfter(HOUR_MS);
  writeSync(1, `${JSON.stringify({ offset, attempt })}\n`);
  finishedCount += 1;
});
await waitFor('the last run', () => performance.now() - lastRunMs > QUIET_MS);
await waitFor('the commit', async () => (await engine.capabilities.lag(channel, group)) === lagAtStart - finishedCount);
kill();
