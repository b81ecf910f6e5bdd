// Downloads Apache Kafka's jars with Maven into a cache folder outside the checkout, unless they are already there.
// `node scripts/apache-kafka-jars.mjs [VERSION...]` prints the first one's folder, for use in a class path. By default,
// it fetches the version that the bus is tested on, and then the one that our broker follows.
// TRUNKLINE_KAFKA_JARS names an existing folder with one of them.
import { spawnSync } from 'node:child_process';
import { mkdirSync, renameSync, rmSync, writeFileSync } from 'node:fs';
import { dirname, join } from 'node:path';
import {
  APACHE_KAFKA_REFERENCE_VERSION,
  apacheKafkaFolder,
  apacheKafkaJars,
  apacheKafkaVersion,
} from '../libs/test-support/src/apache-kafka-jars.ts';

const versions =
  process.argv.length > 2 ? process.argv.slice(2) : [apacheKafkaVersion(), APACHE_KAFKA_REFERENCE_VERSION];
const invalid = versions.find((version) => !/^\d+\.\d+\.\d+$/.test(version));
if (invalid !== undefined) {
  console.error(`${invalid} is not an Apache Kafka version; expected a version such as 4.4.0 or 3.9.2`);
  process.exit(1);
}
const own = process.env.TRUNKLINE_KAFKA_JARS;
if (own && !versions.some((version) => apacheKafkaFolder(version) === own)) {
  console.error(
    `TRUNKLINE_KAFKA_JARS=${own} does not contain Apache Kafka ${versions.join(' or ')}; set it to a folder with those jars, or unset it`,
  );
  process.exit(1);
}

/** @type {(version: string) => string} */
const pomOf = (version) => `<project xmlns="http://maven.apache.org/POM/4.0.0">
  <modelVersion>4.0.0</modelVersion>
  <groupId>trunkline</groupId>
  <artifactId>apache-kafka</artifactId>
  <version>1</version>
  <packaging>pom</packaging>
  <dependencies>
    <dependency><groupId>org.apache.kafka</groupId><artifactId>kafka_2.13</artifactId><version>${version}</version></dependency>
    <dependency><groupId>org.apache.kafka</groupId><artifactId>kafka-tools</artifactId><version>${version}</version></dependency>
    <dependency><groupId>org.apache.kafka</groupId><artifactId>kafka-shell</artifactId><version>${version}</version></dependency>
    <dependency><groupId>org.slf4j</groupId><artifactId>slf4j-simple</artifactId><version>1.7.36</version></dependency>
  </dependencies>
</project>
`;

const folders = versions.map((version) => apacheKafkaJars(version) ?? download(version));
console.log(folders[0]);

/** @type {(version: string) => string} */
function download(version) {
  const folder = apacheKafkaFolder(version);
  const cache = dirname(folder);
  mkdirSync(cache, { recursive: true });
  writeFileSync(join(cache, 'pom.xml'), pomOf(version));
  const fetched = `${folder}.${process.pid}`;
  const { status, error } = spawnSync(
    'mvn',
    ['-q', '-B', '-f', join(cache, 'pom.xml'), 'dependency:copy-dependencies', `-DoutputDirectory=${fetched}`],
    { stdio: ['ignore', 2, 2] },
  );
  if (error !== undefined || status !== 0) {
    rmSync(fetched, { recursive: true, force: true });
    const reason = error?.code === 'ENOENT' ? 'Maven (mvn) is not installed' : `mvn exited with ${status ?? error}`;
    console.error(
      `Apache Kafka ${version} could not be fetched: ${reason}. Install Maven, or set TRUNKLINE_KAFKA_JARS to a folder with its jars.`,
    );
    process.exit(1);
  }
  rmSync(folder, { recursive: true, force: true });
  renameSync(fetched, folder);
  return folder;
}
