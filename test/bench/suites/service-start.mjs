// The time that Trunkline adds to the start of a Nest service.
import { Role, median, nowMs } from '../lib/measure.mjs';
import { DEFAULT_FLUSH, startBroker } from '../lib/servers.mjs';

async function startMs(args) {
  const startedMs = nowMs();
  const role = new Role('nest-start.mjs', args);
  await role.next();
  const tookMs = nowMs() - startedMs;
  await role.stop();
  return tookMs;
}

export async function serviceStartSuite(report, runs) {
  const times = { tcp: [], kafka: [], embedded: [] };
  for (let run = 0; run < runs; run++) {
    const broker = await startBroker(DEFAULT_FLUSH);
    try {
      for (const [workload, all] of Object.entries(times)) all.push(await startMs({ workload, port: broker.port }));
    } finally {
      await broker.stop();
    }
  }
  const row = { name: 'start of a Nest service', unit: 'ms', yardstickName: "Nest's TCP microservice" };
  for (const mode of ['kafka', 'embedded'])
    report.add({ ...row, mode, ours: median(times[mode]), yardstick: median(times.tcp) });
}
