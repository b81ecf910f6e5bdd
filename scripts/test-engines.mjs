// `npm run test:engines`: tests the bus, the broker and real clients against real servers. It lists missing programs,
// and fails in CI if a required one is missing. TRUNKLINE_KAFKA_VERSION selects an Apache Kafka version other than
// 4.3.1, and so does a first argument of --kafka=VERSION.
import { spawn, spawnSync } from 'node:child_process';
import {
  APACHE_KAFKA_DEFAULT_VERSION as DEFAULT_VERSION,
  apacheKafkaFolder,
  apacheKafkaJars,
  apacheKafkaVersion,
} from '../libs/testing/src/apache-kafka-jars.ts';
import { postgresFolder } from '../libs/testing/src/postgres-folder.ts';
import './test-dependencies.mjs';

/** The specs with fixed ports use other offsets from the same base. */
const SHARED_PORT = Number(process.env.TRUNKLINE_TEST_PORT ?? 30_100) - 10;
const paths = process.argv.slice(2);
if (paths[0]?.startsWith('--kafka=')) process.env.TRUNKLINE_KAFKA_VERSION = paths.shift().split('=')[1];
const kafkaVersion = apacheKafkaVersion();
const versions = new Set([DEFAULT_VERSION, kafkaVersion]);
const runs = (command, args) => spawnSync(command, args, { stdio: 'ignore' }).status === 0;

const required = [
  ['java', 'Java 17 or newer (apt-get install default-jre-headless)', () => runs('java', ['-version'])],
  ...[...versions].map((version) => [
    `Apache Kafka ${version}`,
    `its jars in ${apacheKafkaFolder(version)} (npm run kafka:jars -- ${version})`,
    () => apacheKafkaJars(version) !== undefined,
  ]),
  ['redis-server', 'apt-get install redis-server', () => runs('redis-server', ['--version'])],
  ['postgresql', 'apt-get install postgresql', () => postgresFolder() !== undefined],
  ['kcat', 'apt-get install kcat', () => runs('kcat', ['-V'])],
  [
    'python3-confluent-kafka',
    'apt-get install python3-confluent-kafka',
    () => runs('/usr/bin/python3', ['-c', 'import confluent_kafka']),
  ],
];
/** Not available on every system that CI may run on. */
const optional = [['valkey-server', 'apt-get install valkey-server', () => runs('valkey-server', ['--version'])]];
const isAbsent = ([, , isInstalled]) => !isInstalled();
const missing = [...required, ...optional].filter(isAbsent);
for (const [name, installHint] of missing) console.log('missing:', name, installHint);
if (required.some((program) => missing.includes(program)) && process.env.CI) {
  console.log('CI requires these programs; install them as shown above');
  process.exit(1);
}
const names = missing.map(([name]) => name).join(',');
const kafka = await startShared();
const child = spawn(
  process.execPath,
  ['--experimental-vm-modules', '--no-warnings', 'node_modules/jest/bin/jest.js', ...paths],
  {
    stdio: 'inherit',
    env: {
      ...process.env,
      TEST_PROJECT: 'engines',
      TRUNKLINE_MISSING: names,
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
  const isMissing = names.includes(`Apache Kafka ${kafkaVersion}`) || names.includes('java');
  if (!isNeeded || isMissing || process.env.TRUNKLINE_TEST_KAFKA !== undefined) return undefined;
  const { status } = spawnSync(process.execPath, ['scripts/build.mjs'], { stdio: 'inherit' });
  if (status !== 0) process.exit(status ?? 1);
  const { startApacheKafka } = await import('../libs/testing/dist/apache-kafka.js');
  return await startApacheKafka({ port: SHARED_PORT, heapMb: 768 });
}
