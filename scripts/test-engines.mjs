// `npm run test:engines`: tests the bus, the broker and real clients against real servers. It lists missing programs,
// whose specs are skipped. TRUNKLINE_KAFKA_VERSION selects the Apache Kafka of the bus and the client, and so does a
// first argument of --kafka=VERSION.
import { spawn, spawnSync } from 'node:child_process';
import {
  APACHE_KAFKA_REFERENCE_VERSION,
  apacheKafkaJars,
  apacheKafkaVersion,
} from '../libs/test-support/src/apache-kafka-jars.ts';
import { ENGINE_PROGRAMS } from './checks/parts.mjs';
import { describeMissing, extendPath, isMissing } from './checks/programs.mjs';
import './test-dependencies.mjs';

/** The specs with fixed ports use other offsets from the same base. */
const SHARED_PORT = Number(process.env.TRUNKLINE_TEST_PORT ?? 30_100) - 10;
const paths = process.argv.slice(2);
if (paths[0]?.startsWith('--kafka=')) process.env.TRUNKLINE_KAFKA_VERSION = paths.shift().split('=')[1];
const kafkaVersion = apacheKafkaVersion();
const versions = new Set([APACHE_KAFKA_REFERENCE_VERSION, kafkaVersion]);

extendPath();
const missingPrograms = ENGINE_PROGRAMS.filter(isMissing);
const missingVersions = [...versions].filter((version) => apacheKafkaJars(version) === undefined);
for (const name of missingPrograms) console.log(describeMissing(name));
for (const version of missingVersions) console.log(`Apache Kafka is missing: npm run kafka:jars -- ${version}`);
const missing = [...missingPrograms, ...missingVersions.map((version) => `Apache Kafka ${version}`)];
const kafka = await startShared();
const child = spawn(
  process.execPath,
  ['--experimental-vm-modules', '--no-warnings', 'node_modules/jest/bin/jest.js', ...paths],
  {
    stdio: 'inherit',
    env: {
      ...process.env,
      TEST_PROJECT: 'engines',
      TRUNKLINE_MISSING: missing.join(','),
      ...(kafka && { TRUNKLINE_TEST_KAFKA: kafka.bootstrap }),
    },
  },
);
for (const signal of ['SIGINT', 'SIGTERM']) process.on(signal, () => child.kill(signal));
child.once('exit', async (status) => {
  await kafka?.close();
  process.exit(status ?? 1);
});

/** Starts one Apache Kafka for all client specs that can share it, since it starts slower than most of them run. */
async function startShared() {
  const isNeeded = paths.length === 0 || paths.some((path) => path.includes('client'));
  const canStart = !missingVersions.includes(kafkaVersion) && !missing.includes('java');
  if (!isNeeded || !canStart || process.env.TRUNKLINE_TEST_KAFKA !== undefined) return undefined;
  const { status } = spawnSync(process.execPath, ['scripts/build.mjs'], { stdio: 'inherit' });
  if (status !== 0) process.exit(status ?? 1);
  const { startApacheKafka } = await import('../libs/test-support/dist/apache-kafka.js');
  return await startApacheKafka({ port: SHARED_PORT, heapMb: 768 });
}
