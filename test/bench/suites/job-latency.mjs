// The time from enqueue to handler, against BullMQ.
import { median, runRole } from '../lib/measure.mjs';
import { isAvailable } from '../lib/report.mjs';
import { startBroker, startRedis, whyNoRedis } from '../lib/servers.mjs';

/** Measured twice: while V8 is still compiling the broker, a cost that Redis does not have, and after a warm-up. */
const SINGLE_JOBS = { count: 2_000, warm: 500, extraWarm: 17_500 };

async function enqueueLatency(system, server) {
  try {
    return (await runRole('one-job.mjs', { port: server.port, system, ...SINGLE_JOBS })).later;
  } finally {
    await server.stop();
  }
}

/** The warmed-up time from enqueue to handler, one job at a time. */
export async function jobLatencySuite(report, runs) {
  const [broker, peer] = [[], []];
  const redis = isAvailable('BullMQ', whyNoRedis());
  for (let run = 0; run < runs; run++) {
    broker.push(await enqueueLatency('trunkline', await startBroker('os', { 'num.partitions': 4 })));
    if (redis) peer.push(await enqueueLatency('bullmq', await startRedis()));
  }
  report.add({
    name: 'enqueue to handler p50, after 20,000',
    mode: 'os',
    unit: 'µs',
    ours: median(broker),
    yardstickName: 'BullMQ',
    yardstick: redis ? median(peer) : undefined,
    goal: { atMost: 0.7, aim: 0.4 },
  });
}
