// The time from the launch of a Nest app's process until it has run its first job, against `@nestjs/bullmq`.
import { median, runRole, scaled, sharedNowMs } from '../lib/measure.mjs';
import { isAvailable } from '../lib/report.mjs';
import { startBroker, startRedis, whyNoRedis } from '../lib/servers.mjs';

const STARTS_PER_RUN = 7;
const GOALS = { redis: { atMost: 1.15, aim: 1 }, broker: { aim: 1 } };

const SYSTEMS = {
  BullMQ: { startServer: startRedis, role: 'cold-start/bullmq.mjs' },
  broker: { startServer: () => startBroker('os'), role: 'cold-start/trunkline.mjs' },
  redis: { startServer: startRedis, role: 'cold-start/trunkline.mjs' },
};

/** @type {(system: string, port: number) => Promise<number>} */
async function timeStart(system, port) {
  const launchedMs = sharedNowMs();
  const { handledMs } = await runRole(SYSTEMS[system].role, { system, port });
  return handledMs - launchedMs;
}

/** @type {(report: object, runs: number, options: object) => Promise<void>} */
export async function coldStartSuite(report, runs, options) {
  if (!isAvailable('cold-start', whyNoRedis())) return;
  const engines = options.engine === undefined ? ['broker', 'redis'] : [options.engine];
  const sides = [];
  try {
    for (const system of ['BullMQ', ...engines])
      sides.push({ system, server: await SYSTEMS[system].startServer(), times: [] });
    // The first start creates the queue, loads the scripts and fills the page cache.
    for (const { system, server } of sides) await timeStart(system, server.port);
    for (let round = 0; round < scaled(runs * STARTS_PER_RUN, options); round++) {
      for (const { system, server, times } of round % 2 === 0 ? sides : sides.toReversed())
        times.push(await timeStart(system, server.port));
    }
  } finally {
    await Promise.all(sides.map(({ server }) => server.stop()));
  }
  const [peer, ...ours] = sides;
  const against = { yardstickName: peer.system, yardstick: median(peer.times) };
  for (const { system: mode, times } of ours)
    report.add({
      name: 'launch to the first job',
      unit: 'ms',
      mode,
      ours: median(times),
      ...against,
      goal: GOALS[mode],
    });
}
