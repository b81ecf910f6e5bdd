// Counts the sequential round trips of an app's start, on an empty server and on one that has seen the app.
import { LockstepProxy } from '../lib/lockstep-proxy.mjs';
import { Role } from '../lib/measure.mjs';
import { isAvailable } from '../lib/report.mjs';
import { DEFAULT_FLUSH, freePort, startBroker, startRedis, whyNoRedis } from '../lib/servers.mjs';

/** In round trips. */
const GOALS = { first: { atMost: 30, aim: 15 }, later: { atMost: 18, aim: 10 } };

async function countStart(proxy, address) {
  const app = new Role('starting-app.mjs', address);
  proxy.pids.add(app.pid);
  try {
    await app.next();
    const before = proxy.roundTrips;
    await app.request('start');
    const count = proxy.roundTrips - before;
    await app.request('stop');
    return count;
  } finally {
    proxy.pids.delete(app.pid);
    await app.stop();
  }
}

async function countStarts(system) {
  const [proxy, port] = [new LockstepProxy(), await freePort()];
  const settings = { 'advertised.listeners': `PLAINTEXT://127.0.0.1:${port}` };
  const server = await (system === 'broker' ? startBroker(DEFAULT_FLUSH, settings) : startRedis());
  proxy.pids.add(server.pid);
  try {
    await proxy.listen(port, server.port);
    return { first: await countStart(proxy, { system, port }), later: await countStart(proxy, { system, port }) };
  } finally {
    proxy.close();
    await server.stop();
  }
}

/** The counts hardly vary, so they are taken once. */
export async function startUpSuite(report) {
  if (!isAvailable('start-up', process.platform === 'linux' ? whyNoRedis() : 'it needs Linux')) return;
  const theirs = await countStarts('bullmq');
  for (const system of ['redis', 'broker']) {
    const ours = await countStarts(system);
    for (const [start, { atMost, aim }] of Object.entries(GOALS)) {
      const yardstick = theirs[start];
      report.add({
        name: `${system}, ${start} start of 28 handlers`,
        unit: 'round trips',
        ours: ours[start],
        yardstickName: 'BullMQ',
        yardstick,
        goal: { atMost: atMost / yardstick, aim: aim / yardstick },
      });
    }
  }
}
