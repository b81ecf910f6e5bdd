import { Role, median } from './measure.mjs';
import { startBroker } from './servers.mjs';

const WARM = 100_000;
/** The two processes alternate in short rounds, so that a change in the machine's speed affects both. */
const ROUNDS = 12;
const PER_ROUND = 25_000;

const startQuickBroker = () => startBroker('os', { 'group.initial.rebalance.delay.ms': 0 });

/** Resolves with the mean rate and CPU time per event of each variant. */
async function measureOnce({ file, variants, scale = 1, startServer = startQuickBroker }) {
  const server = await startServer();
  const sides = variants.map((options) => ({
    role: new Role(file, { port: server.port, address: server.address, ...options }),
    seconds: 0,
    cpuUs: 0,
  }));
  try {
    await Promise.all(sides.map(({ role }) => role.next()));
    for (const { role } of sides) await role.request({ count: Math.ceil(WARM * scale) });
    for (let round = 0; round < ROUNDS; round++) {
      for (const side of round % 2 === 0 ? sides : sides.toReversed()) {
        const { perSecond, cpuUs } = await side.role.request({ count: Math.ceil(PER_ROUND * scale) });
        side.seconds += 1 / perSecond / ROUNDS;
        side.cpuUs += cpuUs / ROUNDS;
      }
    }
    return sides.map(({ seconds, cpuUs }) => ({ perSecond: 1 / seconds, cpuUs }));
  } finally {
    await Promise.all(sides.map(({ role }) => role.stop()));
    await server.stop();
  }
}

/** Reports the event rate and CPU time of a role with the first of two `variants` of its options, against the second. */
export async function compareVariants(report, { name, yardstickName, goal, runs, ...setup }) {
  const all = [];
  for (let run = 0; run < runs; run++) all.push(await measureOnce(setup));
  const compare = (field) => ({
    ours: median(all.map(([ours]) => ours[field])),
    yardstickName,
    yardstick: median(all.map(([, yardstick]) => yardstick[field])),
  });
  report.add({ name, unit: 'msg/s', ...compare('perSecond'), goal });
  report.add({ name: `${name}: CPU of the service`, unit: 'µs', ...compare('cpuUs') });
}
