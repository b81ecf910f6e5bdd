// The throughput of each pattern on `combined`, against the engine that holds the pattern, alone.
import { Role, median, scaled } from '../lib/measure.mjs';
import { LOADS, ROUNDS_PER_RUN, SEND_MS, alternate, logRatios } from '../lib/round-trips.mjs';
import { startApacheKafka, startRedis, whyNoApacheKafka, whyNoRedis } from '../lib/servers.mjs';

const GOAL = { atLeast: 0.95, aim: 1 };

async function measure(name, addresses, runs, options) {
  const roles = [];
  const sites = addresses.map((address, index) => ({
    async start(file, load) {
      const prefix = `${name.replaceAll(' ', '-')}-${index}`;
      const role = new Role(file, { ...load, ...address, prefix, service: prefix });
      roles.push(role);
      await role.next();
      return { role };
    },
  }));
  try {
    return await alternate(sites, LOADS[name], runs * ROUNDS_PER_RUN, scaled(SEND_MS, options));
  } finally {
    await Promise.all(roles.map((role) => role.stop()));
  }
}

export async function combinedSuite(report, runs, options) {
  const missing = whyNoApacheKafka() ?? whyNoRedis();
  if (missing !== undefined) return console.log(`combined is left out: ${missing}`);
  const kafka = await startApacheKafka();
  try {
    for (const name of Object.keys(LOADS).filter((each) => options.isLoadSelected(each))) {
      const redis = await startRedis();
      const [topics, rest] = [{ port: kafka.port }, { system: 'redis', port: redis.port }];
      const [alone, yardstickName] =
        LOADS[name].pattern === 'topic' ? [topics, 'Apache Kafka alone'] : [rest, 'Redis alone'];
      const addresses = [{ system: 'combined', topics, rest }, alone];
      const rates = await measure(name, addresses, runs, options).finally(() => redis.stop());
      const [ours, yardstick] = rates.map(median);
      report.add({ name, mode: 'combined', unit: 'msg/s', ours, yardstickName, yardstick, goal: GOAL });
      logRatios(rates);
    }
  } finally {
    await kafka.stop();
  }
}
